"""Embeddings by all-MiniLM-L6-v2, which is downloaded on first use."""

from __future__ import annotations

import os
import sys
from pathlib import Path

import numpy as np
import pyarrow as pa
from huggingface_hub import hf_hub_download
from tokenizers import Tokenizer

DIMENSIONS = 384
QUERIES = 200


def tokenizer() -> Tokenizer:
    found = Tokenizer.from_file(hf_hub_download("Xenova/all-MiniLM-L6-v2", "tokenizer.json"))
    found.no_padding()
    found.enable_truncation(128)
    return found


def normalized(vectors: np.ndarray) -> np.ndarray:
    return (vectors / np.linalg.norm(vectors, axis=1, keepdims=True)).astype(np.float32)


def embed(texts: list[str]) -> np.ndarray:
    """Runs the model on the first 128 tokens of each text."""
    import onnxruntime

    model = onnxruntime.InferenceSession(hf_hub_download("Xenova/all-MiniLM-L6-v2", "onnx/model_quantized.onnx"))
    tokens = (np.array([text.ids]) for text in tokenizer().encode_batch(texts))
    inputs = ({"input_ids": ids, "attention_mask": np.ones_like(ids), "token_type_ids": np.zeros_like(ids)} for ids in tokens)
    return normalized(np.array([model.run(None, feed)[0][0].mean(axis=0) for feed in inputs]))


def glosses() -> tuple[np.ndarray, np.ndarray]:
    """Returns the vectors of WordNet's glosses, and QUERIES further vectors. Each is the IDF-weighted mean of the model's token vectors."""
    from safetensors import safe_open

    cache = Path(sys.prefix, "glosses.npy")
    if not cache.exists():
        lines = (line for part in ("adj", "adv", "noun", "verb") for line in Path(os.environ.get("WORDNET", "/usr/share/wordnet"), f"data.{part}").open())
        texts = list(dict.fromkeys(line.partition(" | ")[2].strip() for line in lines if " | " in line))
        tokens = [text.ids for text in tokenizer().encode_batch(texts)]
        with safe_open(hf_hub_download("sentence-transformers/all-MiniLM-L6-v2", "model.safetensors"), "numpy") as weights:
            table = weights.get_tensor("embeddings.word_embeddings.weight")
        frequency = np.bincount(np.concatenate([np.unique(ids) for ids in tokens]), minlength=len(table))
        weighted = table * np.log(len(texts) / np.maximum(frequency, 1))[:, None]
        np.save(cache, normalized(np.array([weighted[ids].sum(axis=0) for ids in tokens])))
    vectors = np.load(cache)
    queries = np.random.default_rng(1).choice(len(vectors), QUERIES, replace=False)
    return np.delete(vectors, queries, axis=0), vectors[queries]


def column(vectors: np.ndarray) -> pa.Array:
    return pa.FixedSizeListArray.from_arrays(vectors.ravel(), vectors.shape[1])


def recall(found: list, vectors: np.ndarray, queries: np.ndarray, allowed: np.ndarray | bool = True) -> float:
    """Returns recall@10 for the row numbers that each query has found. A row that ties with the tenth nearest row counts."""
    similarity = np.where(allowed, queries @ vectors.T, -np.inf)
    tenth = np.partition(similarity, -10, axis=1)[:, -10]
    return float(np.mean([np.sum(similarity[i, np.unique(rows)] >= tenth[i] - 1e-6) for i, rows in enumerate(found)])) / 10
