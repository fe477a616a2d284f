"""Downloads a BERT model of sentence-transformers, and converts it for llama-server: to_gguf.py MODEL FILE"""

import argparse
import base64
import json
from pathlib import Path
from typing import Any

from gguf import MODEL_ARCH, GGMLQuantizationType, GGUFWriter, PoolingType, TokenType, get_tensor_name_map, quantize
from huggingface_hub import hf_hub_download
from safetensors.numpy import load_file

# llama.cpp marks the start of a word, whereas WordPiece marks its continuation.
WORD_START = "\u2581"


def download_json(model: str, name: str) -> dict[str, Any]:
    return dict(json.loads(Path(hf_hub_download(model, name)).read_bytes()))


def write_architecture(writer: GGUFWriter, config: dict[str, Any]) -> None:
    writer.add_context_length(config["max_position_embeddings"])
    writer.add_embedding_length(config["hidden_size"])
    writer.add_block_count(config["num_hidden_layers"])
    writer.add_head_count(config["num_attention_heads"])
    writer.add_feed_forward_length(config["intermediate_size"])
    writer.add_layer_norm_eps(config["layer_norm_eps"])
    writer.add_token_type_count(config["type_vocab_size"])
    writer.add_pooling_type(PoolingType.MEAN)
    writer.add_causal_attention(False)


def write_tokenizer(writer: GGUFWriter, tokenizer: dict[str, Any]) -> int:
    """Returns the number of tokens."""
    vocabulary = tokenizer["model"]["vocab"]
    controls = {token["content"]: token["id"] for token in tokenizer["added_tokens"]}
    if "[CLS]" in controls:
        names = {"start": "[CLS]", "end": "[SEP]", "unknown": "[UNK]", "padding": "[PAD]"}
        tokens = [""] * len(vocabulary)
        for piece, index in vocabulary.items():
            tokens[index] = piece if piece in controls else (WORD_START + piece).removeprefix(WORD_START + "##")
        writer.add_tokenizer_model("bert")
    else:
        names = {"start": "<s>", "end": "</s>", "unknown": "<unk>", "padding": "<pad>"}
        tokens = [piece for piece, _ in vocabulary]
        writer.add_tokenizer_model("t5")
        writer.add_token_scores([float(score) for _, score in vocabulary])
        writer.add_precompiled_charsmap(base64.b64decode(tokenizer["normalizer"]["precompiled_charsmap"]))
        writer.add_remove_extra_whitespaces(True)
        writer.add_add_space_prefix(True)
    ids = {role: controls[name] for role, name in names.items()}
    types = [TokenType.CONTROL if token in controls else TokenType.NORMAL for token in tokens]
    types[ids["unknown"]] = TokenType.UNKNOWN
    writer.add_token_list(tokens)
    writer.add_token_types(types)
    writer.add_bos_token_id(ids["start"])
    writer.add_add_bos_token(True)
    writer.add_eos_token_id(ids["end"])
    writer.add_sep_token_id(ids["end"])
    writer.add_add_eos_token(True)
    writer.add_unk_token_id(ids["unknown"])
    writer.add_pad_token_id(ids["padding"])
    return len(tokens)


def write_weights(writer: GGUFWriter, path: str, layers: int, tokens: int) -> None:
    """Stores the large matrices with eight bits per weight."""
    names = get_tensor_name_map(MODEL_ARCH.BERT, layers)
    for original, weights in load_file(path).items():
        if "pooler" in original or "position_ids" in original:
            continue
        name = names.get_name(original, try_suffixes=(".weight", ".bias"))
        is_vocabulary = name == "token_embd.weight"
        is_large = is_vocabulary or (name.startswith("blk.") and weights.ndim > 1)
        precision = GGMLQuantizationType.Q8_0 if is_large else GGMLQuantizationType.F32
        # Some models pad their vocabulary's matrix.
        rows = weights[:tokens] if is_vocabulary else weights
        writer.add_tensor(name, quantize(rows, precision), raw_dtype=precision)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("model", help="such as sentence-transformers/all-MiniLM-L6-v2")
    parser.add_argument("file", help="the GGUF file to write")
    arguments = parser.parse_args()
    config = download_json(arguments.model, "config.json")
    if config["model_type"] != "bert":
        parser.error(f"the model has the type {config['model_type']}, and only bert is supported")
    writer = GGUFWriter(arguments.file, "bert")
    write_architecture(writer, config)
    tokens = write_tokenizer(writer, download_json(arguments.model, "tokenizer.json"))
    write_weights(writer, hf_hub_download(arguments.model, "model.safetensors"), config["num_hidden_layers"], tokens)
    writer.write_header_to_file()
    writer.write_kv_data_to_file()
    writer.write_tensors_to_file()
    writer.close()


if __name__ == "__main__":
    main()
