"""Writes a Stable Diffusion 1.5 checkpoint and a LoRA that a CPU runs in about a second.

Unlike the models of tinytemplates, the checkpoint has a real CLIP, so embeddings work. Every layer
is the identity or zero: the seed decides the pattern, and the first three channels of the prompt's
embeddings tint it red, green and blue. The file is sparse. Only the standard library is needed.
"""

import json
import math
import struct
import sys
from pathlib import Path

WIDTH = 320
CLIP_WIDTH = 768
COLOUR_TOKENS = {736: 0, 1901: 1, 1746: 2}  # CLIP's tokens for red, green and blue.

# Each tensor is (name, shape, values). Values are one number for a whole vector, or {flat index: value}.
tensors = []


def add(name, shape, values=None):
    tensors.append((name, shape, values or {}))


def norm(name, channels):
    add(f"{name}.weight", [channels], 1.0)
    add(f"{name}.bias", [channels])


def layer(name, outputs, inputs, connections=(), kernel=None, bias=None, has_bias=True):
    """Adds a linear layer or a convolution. Connections are (output, input, weight), at the kernel's centre."""
    area = kernel * kernel if kernel else 1
    shape = [outputs, inputs, kernel, kernel] if kernel else [outputs, inputs]
    add(f"{name}.weight", shape, {(o * inputs + i) * area + area // 2: weight for o, i, weight in connections})
    if has_bias:
        add(f"{name}.bias", [outputs], bias)


def diagonal(count, weight=1.0, output_offset=0, input_offset=0):
    return [(n + output_offset, n + input_offset, weight) for n in range(count)]


def residual_block(name, inputs):
    norm(f"{name}.in_layers.0", inputs)
    layer(f"{name}.in_layers.2", WIDTH, inputs, kernel=3)
    layer(f"{name}.emb_layers.1", WIDTH, 1280)
    norm(f"{name}.out_layers.0", WIDTH)
    layer(f"{name}.out_layers.3", WIDTH, WIDTH, kernel=3)
    if inputs != WIDTH:
        layer(f"{name}.skip_connection", WIDTH, inputs, diagonal(10), kernel=1)


def transformer(name):
    block = f"{name}.transformer_blocks.0"
    norm(f"{name}.norm", WIDTH)
    layer(f"{name}.proj_in", WIDTH, WIDTH, kernel=1)
    for attention, context, connections in (("attn1", WIDTH, []), ("attn2", CLIP_WIDTH, diagonal(3))):
        layer(f"{block}.{attention}.to_q", WIDTH, WIDTH, has_bias=False)
        layer(f"{block}.{attention}.to_k", WIDTH, context, has_bias=False)
        layer(f"{block}.{attention}.to_v", WIDTH, context, connections, has_bias=False)
        layer(f"{block}.{attention}.to_out.0", WIDTH, WIDTH, connections)
    layer(f"{block}.ff.net.0.proj", 2560, WIDTH)
    layer(f"{block}.ff.net.2", WIDTH, 1280)
    for index in (1, 2, 3):
        norm(f"{block}.norm{index}", WIDTH)
    tint = 0.12
    layer(f"{name}.proj_out", WIDTH, WIDTH, diagonal(3, -tint) + diagonal(3, tint, output_offset=4), kernel=1)


def unet(name):
    layer(f"{name}.time_embed.0", 1280, WIDTH)
    layer(f"{name}.time_embed.2", 1280, 1280)
    # The two large constants keep the last group norm from rescaling the signal.
    layer(f"{name}.input_blocks.0.0", WIDTH, 4, diagonal(4) + diagonal(4, -1.0, output_offset=4), kernel=3, bias={8: 10.0, 9: -10.0})
    residual_block(f"{name}.input_blocks.1.0", WIDTH)
    transformer(f"{name}.input_blocks.1.1")
    residual_block(f"{name}.output_blocks.0.0", 2 * WIDTH)
    residual_block(f"{name}.output_blocks.1.0", 2 * WIDTH)
    norm(f"{name}.out.0", WIDTH)
    gain = math.sqrt((8 + 2 * 100) / 10)  # Undoes that norm. The activation cancels: silu(a) - silu(-a) = a.
    layer(f"{name}.out.2", 4, WIDTH, diagonal(4, gain) + diagonal(4, -gain, input_offset=4), kernel=3)


def clip(name):
    colours = {token * CLIP_WIDTH + channel: 1.0 for token, channel in COLOUR_TOKENS.items()}
    add(f"{name}.embeddings.token_embedding.weight", [49408, CLIP_WIDTH], colours)
    add(f"{name}.embeddings.position_embedding.weight", [77, CLIP_WIDTH])
    for index in range(12):
        block = f"{name}.encoder.layers.{index}"
        norm(f"{block}.layer_norm1", CLIP_WIDTH)
        norm(f"{block}.layer_norm2", CLIP_WIDTH)
        for projection in ("q", "k", "v", "out"):
            layer(f"{block}.self_attn.{projection}_proj", CLIP_WIDTH, CLIP_WIDTH)
        layer(f"{block}.mlp.fc1", 4 * CLIP_WIDTH, CLIP_WIDTH)
        layer(f"{block}.mlp.fc2", CLIP_WIDTH, 4 * CLIP_WIDTH)
    norm(f"{name}.final_layer_norm", CLIP_WIDTH)


def vae(name):
    """Has the layout of TAESD. Each latent becomes a block of 8 x 8 pixels of colour 0.25 * latent + 0.5."""
    encoder, decoder = f"{name}.taesd_encoder", f"{name}.taesd_decoder"
    layer(f"{encoder}.0", 64, 3, diagonal(3), kernel=3)
    layer(f"{encoder}.14", 4, 64, diagonal(3, 4.0), kernel=3, bias=dict.fromkeys(range(3), -2.0))
    layer(f"{decoder}.1", 64, 4, diagonal(3, 0.25), kernel=3, bias=dict.fromkeys(range(3), 0.5))
    layer(f"{decoder}.19", 3, 64, diagonal(3), kernel=3)
    for half, resamplers, blocks in (
        (encoder, (2, 6, 10), (1, 3, 4, 5, 7, 8, 9, 11, 12, 13)),
        (decoder, (7, 12, 17), (3, 4, 5, 8, 9, 10, 13, 14, 15, 18)),
    ):
        for index in resamplers:
            layer(f"{half}.{index}", 64, 64, diagonal(3), kernel=3, has_bias=False)
        for index in blocks:
            for convolution in (0, 2, 4):
                layer(f"{half}.{index}.conv.{convolution}", 64, 64, kernel=3)
    add(f"{name}.vae_scale", [], {0: 0.18215})
    add(f"{name}.vae_shift", [])


def write(path, content):
    header, size = {}, 0
    for name, shape, _ in content:
        end = size + 2 * math.prod(shape)
        header[name] = {"dtype": "F16", "shape": shape, "data_offsets": [size, end]}
        size = end
    encoded = json.dumps(header).encode()
    encoded += b" " * (-len(encoded) % 8)
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("wb") as file:
        file.write(struct.pack("<Q", len(encoded)) + encoded)
        start = file.tell()
        file.truncate(start + size)
        for name, shape, values in content:
            offset = start + header[name]["data_offsets"][0]
            runs = {0: [values] * shape[0]} if isinstance(values, float) else {index: [value] for index, value in values.items()}
            for index, run in runs.items():
                file.seek(offset + 2 * index)
                file.write(struct.pack(f"<{len(run)}e", *run))


models = Path(sys.argv[1])
unet("model.diffusion_model")
clip("cond_stage_model.transformer.text_model")
vae("first_stage_model")
write(models / "checkpoints/tiny.safetensors", tensors)
write(models / "loras/darken.safetensors", [("diffusion_model.out.2.diff_b", [4], dict.fromkeys(range(3), 0.4))])
