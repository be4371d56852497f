"""Shared by the programs for Python: the address of the server, the output for run.sh (see README.md), and the
file in which jobs record what they did."""
import collections
import contextlib
import os
import signal
import subprocess
import sys
import time

from redis.exceptions import RedisError

url = os.environ['REDIS_URL']


def check(what, good, seen=''):
    print('ok' if good else 'failed', what, seen, sep='\t', flush=True)


def halfway():
    print('halfway', flush=True)


def note(text):
    with open(os.environ['LEDGER'], 'a') as ledger:
        ledger.write(text + '\n')


def noted():
    """Returns how often each text was recorded."""
    with open(os.environ['LEDGER']) as ledger:
        return collections.Counter(ledger.read().splitlines())


def insist(call, *args, errors=(), **options):
    """Repeats a call after an error of the server or the connection. A library may wrap these in its own errors."""
    while True:
        try:
            return call(*args, **options)
        except (RedisError, *errors) as error:
            print(error, file=sys.stderr)
            time.sleep(0.2)


def until(what, condition, seconds=60):
    end = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > end:
            raise SystemExit(f'not within {seconds} s: {what}')
        time.sleep(0.1)


@contextlib.contextmanager
def service(*command):
    """Runs a worker. If it ends, it is started again, as systemd would do."""
    again = 'while :; do "$@"; sleep 1; done'
    process = subprocess.Popen(['sh', '-c', again, 'sh', *command], stdout=2, start_new_session=True)
    try:
        yield
    finally:
        os.killpg(process.pid, signal.SIGKILL)
