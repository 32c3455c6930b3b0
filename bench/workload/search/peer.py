"""Prints tantivy's mean CPU time for the queries of each workload, in microseconds."""

import functools
import json
import sys
import time

import tantivy

request = json.load(sys.stdin)


@functools.cache
def index_with(tokenizer):
    """Returns an index of one segment, in memory."""
    schema = tantivy.SchemaBuilder()
    schema.add_integer_field("id", stored=True)
    schema.add_text_field("gloss", stored=True, tokenizer_name=tokenizer, index_option="freq")
    index = tantivy.Index(schema.build())
    writer = index.writer(heap_size=512_000_000, num_threads=1)
    for number, gloss in enumerate(request["glosses"]):
        writer.add_document(tantivy.Document(id=number, gloss=gloss))
    writer.commit()
    writer.wait_merging_threads()
    index.reload()
    return index


def search(index, queries):
    searcher = index.searcher()
    for words in queries:
        # A count would disable block-max WAND.
        hits = searcher.search(index.parse_query(words, ["gloss"]), 10, count=False).hits
        assert [searcher.doc(address) for _, address in hits], words


def measure(workload):
    index = index_with("en_stem" if workload["Stems"] else "default")
    search(index, workload["Queries"])
    queries = workload["Queries"] * request["rounds"]
    before = time.process_time()
    search(index, queries)
    return (time.process_time() - before) * 1e6 / len(queries)


print(json.dumps([measure(workload) for workload in request["workloads"]]))
