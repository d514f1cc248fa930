#!/usr/bin/python3
"""Tries every order in which threads can take the steps of src/net/thread_pool.c, on a model of them.

Two threads of a pool share one job. Others offer work for it from outside, and its descriptor becomes readable. In no order
may two threads have the job at once, or all threads sleep while there is work. Change the model together with thread_pool.c: each
step below is one access to memory that threads share.
"""
import sys
from collections import namedtuple

# watched: epoll reports the descriptor; readable: there is input, or a wake-up; seen: pool_job.is_seen; claims: its claim's
# count; work: offered and not done; threads: for each its next step and the number that it has counted.
State = namedtuple("State", "watched readable seen claims work threads inputs")
HAS_JOB = ("do_job", "run", "take_input", "return", "pass_on", "pass_on_counted")


def take_claim(state, else_step):
    return ("do_job" if state.claims == 0 else else_step), state._replace(claims=state.claims + 1)


def return_claims(state, counted, done_step, else_step):
    left = state.claims - counted
    return (done_step if left == 0 else else_step), state._replace(claims=left)


def steps(state, step, counted):
    """The next step of a thread, the number that it remembers, and the state; several if it can go on in several ways."""
    if step == "sleep" and state.watched and state.readable:
        yield "see", 0, state._replace(watched=False)
    elif step == "see":
        yield "take", 0, state._replace(seen=True)
    elif step == "take":
        following, state = take_claim(state, "sleep")
        yield following, 0, state
    elif step == "do_job":
        yield "run", state.claims, state
        yield "pass_on", 0, state  # thread_pool_hand_off_jobs
    elif step == "run":
        yield ("take_input" if state.seen else "return"), counted, state._replace(work=False)  # thread_pool_job_is_readable
    elif step == "take_input":
        yield "return", counted, state._replace(readable=False)
    elif step == "return":
        following, state = return_claims(state, counted, "watch_again", "do_job")
        yield following, 0, state
        if following == "do_job":  # unless the thread has another job
            yield "pass_on", 0, state
    elif step == "watch_again":
        yield ("watch" if state.seen else "sleep"), 0, state._replace(seen=False)
    elif step == "watch":
        yield "sleep", 0, state._replace(watched=True)
    elif step == "offer":
        yield "take_outside", 0, state._replace(work=True)
    elif step == "take_outside":
        following, state = take_claim(state, "end")
        yield ("pass_on" if following == "do_job" else "end"), 0, state
    elif step == "pass_on":
        yield "pass_on_counted", state.claims, state
    elif step == "pass_on_counted":
        following, state = return_claims(state, counted, "watch_again_and_wake", "pass_on")
        yield following, 0, state
    elif step == "watch_again_and_wake":
        yield ("watch_and_wake" if state.seen else "wake"), 0, state._replace(seen=False)
    elif step == "watch_and_wake":
        yield "wake", 0, state._replace(watched=True)
    elif step == "wake":
        yield "sleep", 0, state._replace(readable=True)


def following(state):
    if state.inputs > 0:
        yield state._replace(inputs=state.inputs - 1, readable=True)
    for number, (step, counted) in enumerate(state.threads):
        for next_step, remembered, changed in steps(state, step, counted):
            is_outside = number >= 2
            thread = ("end" if is_outside and next_step == "sleep" else next_step, remembered)
            yield changed._replace(threads=(*state.threads[:number], thread, *state.threads[number + 1:]))


def explore(offers, inputs):
    waiting = [State(True, False, False, 0, False, (("sleep", 0),) * 2 + (("offer", 0),) * offers, inputs)]
    known = set(waiting)
    while waiting:
        state = waiting.pop()
        if sum(step in HAS_JOB for step, _ in state.threads) > 1:
            sys.exit(f"two threads have the job: {state}")
        successors = set(following(state))
        if not successors and (state.work or state.readable or state.claims):
            sys.exit(f"all threads sleep, but there is work: {state}")
        waiting += successors - known
        known |= successors
    return len(known)


for case in ((1, 0), (0, 2), (1, 2), (2, 1), (2, 2)):
    print(f"{case[0]} offers and {case[1]} inputs: {explore(*case)} states")
