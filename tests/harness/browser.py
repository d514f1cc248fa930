"""A headless Chromium on local files, driven through its DevTools pipe. Clicks and keys are real input events."""
import base64
import json
import os
import shutil
import subprocess

from harness.waiting import wait_for

CHROMIUM = shutil.which("chromium")
FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--host-resolver-rules=MAP * ~NOTFOUND", "--remote-debugging-pipe",
         # The browser's own pages, and those that it keeps in reserve, would take half of the time for opening ours.
         "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,InitialWebUI,WebUIReloadButton,BackForwardCache,"
         "SpareRendererForSitePerProcess", "about:blank"]

# The middle of the first visible element with this selector and text, or another point of it that nothing covers.
FIND = """((selector, text) => {
  const nameOf = element => element.ariaLabel ?? element.firstChild?.textContent ?? "";
  for (const element of document.querySelectorAll(selector)) {
    if (!element.getClientRects().length || (text !== null && nameOf(element).trim() !== text)) continue;
    element.scrollIntoView({ block: "nearest" });
    const box = element.getBoundingClientRect();
    for (const a of [.5, .3, .7, .15, .85]) for (const b of [.5, .3, .7, .15, .85]) {
      const x = box.left + a * box.width, y = box.top + b * box.height;
      if (element.contains(document.elementFromPoint(x, y))) return [x, y];
    }
  }
})"""


class Browser:
    """One tab. `errors` has the page's uncaught exceptions, and `requests` the addresses that it has asked for."""

    def __init__(self, folder):
        self.downloads = folder / "downloads"
        self.errors, self.requests, self.count, self.session = [], [], 0, None
        # As root, Chromium would raise its priority, and starve the members of the tests beside it.
        command = ["setpriv", "--bounding-set=-sys_nice", CHROMIUM, "--no-sandbox"] if os.geteuid() == 0 else [CHROMIUM]
        self.process = subprocess.Popen(["sh", "-c", 'exec "$@" 3<&0 4>&1 >/dev/null', "sh", *command, *FLAGS,
                                         f"--user-data-dir={folder}/profile"],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, bufsize=0)
        self.received = b""
        self.send("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(self.downloads))
        target = self.send("Target.createTarget", url="about:blank")["targetId"]
        self.session = self.send("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        for domain in ("Runtime", "Network", "Page"):
            self.send(f"{domain}.enable")
        self.send("Page.setInterceptFileChooserDialog", enabled=True)

    def close(self):
        self.process.stdin.close()
        self.process.wait(60)
        self.process.stdout.close()

    def send(self, method, **parameters):
        self.count += 1
        call = {"id": self.count, "method": method, "params": parameters} | ({"sessionId": self.session} if self.session else {})
        self.process.stdin.write(json.dumps(call).encode() + b"\0")
        while True:
            while b"\0" not in self.received:
                more = self.process.stdout.read(1 << 16)
                assert more, "Chromium has ended"
                self.received += more
            text, self.received = self.received.split(b"\0", 1)
            message = json.loads(text)
            if message.get("method") == "Runtime.exceptionThrown":
                self.errors.append(message["params"]["exceptionDetails"])
            if message.get("method") == "Network.requestWillBeSent":
                self.requests.append(message["params"]["request"]["url"])
            if message.get("id") == self.count:
                assert "error" not in message, message
                return message["result"]

    def value(self, expression):
        result = self.send("Runtime.evaluate", expression=expression, returnByValue=True, awaitPromise=True)
        assert "exceptionDetails" not in result, result
        return result["result"].get("value")

    def text(self, selector):
        return self.value(f"document.querySelector({json.dumps(selector)}).textContent")

    def wait(self, expression):
        return wait_for(expression, lambda: self.value(expression))

    def open(self, address, width=1280, height=720, scheme="light", motion="no-preference"):
        self.send("Page.navigate", url="about:blank")
        self.send("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)
        self.send("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme},
                                                          {"name": "prefers-reduced-motion", "value": motion}])
        self.send("Page.navigate", url=address)
        self.wait("Boolean(document.querySelector('#title')?.textContent)")

    def find(self, selector, text=None):
        return self.value(f"{FIND}({json.dumps(selector)}, {json.dumps(text)})")

    def click(self, selector, text=None):
        place = self.find(selector, text)
        assert place, f"nothing to click: {selector} {text or ''}"
        for kind in ("mousePressed", "mouseReleased"):
            self.send("Input.dispatchMouseEvent", type=kind, x=place[0], y=place[1], button="left", clickCount=1)

    def press(self, *keys):
        for key in keys:
            text = {"Enter": "\r"}.get(key, key if len(key) == 1 else "")
            code = {"Enter": 13, "Tab": 9, "Escape": 27}.get(key, 0)
            self.send("Input.dispatchKeyEvent", type="keyDown", key=key, text=text, windowsVirtualKeyCode=code)
            self.send("Input.dispatchKeyEvent", type="keyUp", key=key, windowsVirtualKeyCode=code)

    def give_files(self, *paths):
        """Answers the file chooser that the last click has opened."""
        chooser = self.send("Runtime.evaluate", expression="[...document.querySelectorAll('[type=file]')].at(-1)")
        self.send("DOM.setFileInputFiles", files=[str(path) for path in paths], objectId=chooser["result"]["objectId"])

    def screenshot(self, path):
        path.write_bytes(base64.b64decode(self.send("Page.captureScreenshot")["data"]))
