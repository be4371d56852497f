"""The largest things that Celery and its dashboards do with a million tasks. JOBS sets another number."""
import os
import time

from celery import Celery
from redis import Redis
from redis.exceptions import RedisError

from program import check, url

jobs = int(os.environ.get('JOBS', 1_000_000))
app = Celery('million_celery', broker=url, backend=url)
redis = Redis.from_url(url)


@app.task(ignore_result=True)
def letter(to):
    pass


def passes(what, work):
    began = time.monotonic()
    try:
        check(f'{jobs} tasks: {what}', work(), f'{time.monotonic() - began:.1f} s')
    except RedisError as error:
        check(f'{jobs} tasks: {what}', False, error)


def fill_queue():
    """Copies one real message. That is a hundred times faster than sending each."""
    letter.delay('ann@example.org')
    message = redis.rpop('celery')
    for _ in range(jobs // 1000):
        redis.lpush('celery', *[message] * 1000)
    return redis.llen('celery') == jobs


def fill_results():
    app.backend.store_result('model', 42, 'SUCCESS')
    result = redis.getdel('celery-task-meta-model')
    copy = "for i = ARGV[1], ARGV[1] + 9999 do redis.call('setex', 'celery-task-meta-' .. i, 86400, ARGV[2]) end"
    for first in range(0, jobs, 10_000):
        redis.eval(copy, 0, first, result)
    return redis.dbsize() >= jobs


def results_of_a_group():
    return sum(1 for _ in app.backend.get_many([str(i) for i in range(jobs)], interval=0)) == jobs


passes('a backlog', fill_queue)
passes('the length and a page of the queue', lambda: len(redis.lrange('celery', jobs // 2, jobs // 2 + 99)) == 100)
passes('purge', lambda: app.control.purge() == jobs)
passes('results', fill_results)
passes('all results with one MGET', results_of_a_group)
passes('the list of all results', lambda: len(redis.keys('celery-task-meta-*')) == jobs)
