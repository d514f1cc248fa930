"""A client of the JSON gateway with a loopback address of its own, so that members take it for another host."""
import base64
import http.client
import itertools
import json
import threading


def encoded(text):
    return base64.b64encode(text.encode()).decode()


class Outsider:
    def __init__(self, member, host):
        self.host, self.served, self.refused = host, 0, 0
        self.link = http.client.HTTPConnection("127.0.0.1", member.port, 60, (host, 0))
        self.over, self.thread = threading.Event(), None
        member.sandbox.defer(self.leave)

    def call(self, path, **fields):
        """Returns whether it was served. It reconnects by itself."""
        try:
            self.link.request("POST", f"/v3/{path}", json.dumps(fields))
            answer = self.link.getresponse()
            is_served = bool(answer.read()) and answer.status == 200
        except (OSError, http.client.HTTPException):
            self.link.close()
            is_served = False
        self.served += is_served
        self.refused += not is_served
        return is_served

    def put(self, key, size=1, **fields):
        return self.call("kv/put", key=encoded(key), value=encoded("x" * size), **fields)

    def repeat(self, act, pause=0.02):
        """Calls act(self, turn) until it leaves."""
        def work():
            for turn in itertools.count():
                act(self, turn)
                if self.over.wait(pause):
                    return
        self.thread = threading.Thread(target=work)
        self.thread.start()
        return self

    def leave(self):
        self.over.set()
        if self.thread:
            self.thread.join()
        self.link.close()
