#!/usr/bin/env python3
"""Records what clients do with any system, for `growler check`: docs/guides/checking-a-history.md has the format.

    examples/recorder/recorder.py history.jsonl && growler check history.jsonl
"""
import itertools, json, random, sys, threading, time


class Recorder:
    def __init__(self, path):
        self.file, self.lock = open(path, "w"), threading.Lock()
        self.indexes, self.processes, self.began = itertools.count(), itertools.count(), time.monotonic_ns()

    def write(self, process, kind, f, key, value, **fields):
        with self.lock:  # the order of the lines is the order of time
            event = {"index": next(self.indexes), "time": time.monotonic_ns() - self.began, "process": process,
                     "type": kind, "f": f, "key": key, "value": value, **fields}
            print(json.dumps(event), file=self.file, flush=True)

    def call(self, process, f, key, value, do):
        """Runs `do`, which returns what was read or written. The number of the process that goes on is returned."""
        self.write(process, "invoke", f, key, value)
        try:
            self.write(process, "ok", f, key, do())
        except ConnectionRefusedError:  # it was certainly never sent
            self.write(process, "fail", f, key, value, error="connection-refused")
        except OSError:  # it may have happened, now or later: this process never does anything again
            self.write(process, "info", f, key, value)
            return next(self.processes)
        return process


def client(recorder, system, seed):
    dice, process = random.Random(seed), next(recorder.processes)
    for number in range(200):
        key, value = f"k{dice.randrange(3)}", seed * 1000 + number  # each value is written once
        if dice.random() < 0.5:
            process = recorder.call(process, "write", key, value, lambda: system.update({key: value}) or value)
        else:
            process = recorder.call(process, "read", key, None, lambda: system.get(key))


if __name__ == "__main__":
    recorder, system = Recorder(sys.argv[1]), {}  # put your system's client in place of the dictionary
    clients = [threading.Thread(target=client, args=(recorder, system, seed)) for seed in range(8)]
    [thread.start() for thread in clients], [thread.join() for thread in clients]
