"""Notes with vectors in redisvl. Each note is searched at another node as soon as it is stored."""
import math
import os
import struct
import time

from redisvl.exceptions import RedisVLError
from redisvl.index import SearchIndex
from redisvl.query import CountQuery, VectorQuery, VectorRangeQuery
from redisvl.query.filter import Num, Tag, Text

from program import check, halfway, insist, url

schema = {
    'index': {'name': 'notes', 'prefix': 'note'},
    'fields': [
        {'name': 'number', 'type': 'numeric'},
        {'name': 'owner', 'type': 'tag'},
        {'name': 'text', 'type': 'text'},
        {'name': 'vector', 'type': 'vector', 'attrs': {'algorithm': 'flat', 'dims': 2, 'distance_metric': 'cosine'}},
    ],
}
notes = 60


def direction(degrees):
    return [math.cos(math.radians(degrees)), math.sin(math.radians(degrees))]


def numbers(index, query):
    return [int(note['number']) for note in insist(index.query, query, errors=[RedisVLError])]


def nearest(index, degrees, most, condition=None):
    return numbers(index, VectorQuery(direction(degrees), 'vector', ['number'], condition, num_results=most))


index = SearchIndex.from_dict(schema, redis_url=url)
index.create()
other = SearchIndex.from_existing('notes', redis_url=os.environ['OTHER_REDIS_URL'])
check('index: another node has its schema', other.schema.field_names == index.schema.field_names)

found = 0
for i in range(notes):
    if i == notes // 3:
        halfway()
    note = {
        'number': i,
        'owner': ['ann', 'bob'][i % 2],
        'text': ['feeding cats', 'a walk', 'the bills'][i % 3],
        'vector': struct.pack('<2f', *direction(i)),
    }
    insist(index.load, [note], id_field='number', errors=[RedisVLError])
    found += nearest(other, i, 1) == [i]
    time.sleep(0.02)
check('notes: a stored note is found at once', found == notes, f'{found} of {notes}')

count = index.query(CountQuery(Num('number') >= 0))
check('notes: nothing is missing', count == notes, f'{count} of {notes}')
seen = nearest(index, 31, 3, (Tag('owner') == 'ann') & (Text('text') % 'cat'))
check('vectors: the nearest behind a filter', seen == [30, 36, 24], seen)
seen = numbers(index, VectorRangeQuery(direction(10.2), 'vector', ['number'], distance_threshold=1 - direction(2)[0]))
check('vectors: all within a distance', seen == [10, 11, 9, 12], seen)
index.delete()
check('index: it is deleted with its notes', not other.exists() and not index.client.keys('note:*'))
