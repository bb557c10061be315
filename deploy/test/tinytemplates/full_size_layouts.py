"""The templates' models at their real sizes and in their real number formats.

The settings are those in the published files' headers, except that the latent upscaler uses a plain
resampler. The LTX-2 checkpoints come to 43.3 GB and 27.1 GB, as the real ones do.
"""

import io
import json
import re
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path

import torch
from layouts import LATENT_CHANNELS, LTX_CONFIG, Config, Layout, Tensor, flux_transformer, flux_vae, ltx_checkpoint, ltx_transformer, ltx_upscaler, tensors_of

Quantiser = Callable[[str, tuple[int, ...]], dict[str, Tensor]]

FP8_GAIN = 64  # the standard deviation of stored fp8 values
GRAIN = 0.025  # Quiet noise encodes like footage, and loud noise would not.
DISTILLED_LORA_RANK = 384

DECODER_STAGE = ["res_x", {"num_layers": 5, "inject_noise": False}]
DECODER_UPSAMPLER = ["compress_all", {"multiplier": 2, "residual": True}]

LTX2: Config = {
    "transformer": LTX_CONFIG["transformer"]
    | {
        "num_layers": 48,
        "num_attention_heads": 32,
        "attention_head_dim": 128,
        "cross_attention_dim": 4096,
        "audio_num_attention_heads": 32,
        "audio_attention_head_dim": 64,
        "audio_cross_attention_dim": 2048,
        "caption_channels": 3840,
        "connector_num_layers": 2,
        "connector_num_attention_heads": 30,
        "connector_attention_head_dim": 128,
        "frequencies_precision": "float64",
        "av_ca_timestep_scale_multiplier": 1000.0,
    },
    "vae": {
        "dims": 3,
        "latent_channels": LATENT_CHANNELS,
        "patch_size": 4,
        "encoder_blocks": [
            ["res_x", {"num_layers": 4}],
            ["compress_space_res", {"multiplier": 2}],
            ["res_x", {"num_layers": 6}],
            ["compress_time_res", {"multiplier": 2}],
            ["res_x", {"num_layers": 6}],
            ["compress_all_res", {"multiplier": 2}],
            ["res_x", {"num_layers": 2}],
            ["compress_all_res", {"multiplier": 2}],
            ["res_x", {"num_layers": 2}],
        ],
        "decoder_blocks": [DECODER_STAGE, DECODER_UPSAMPLER] * 3 + [DECODER_STAGE],
        "encoder_base_channels": 128,
        "decoder_base_channels": 128,
        "latent_log_var": "uniform",
        "norm_layer": "pixel_norm",
        "causal_decoder": False,
        "timestep_conditioning": False,
        "use_quant_conv": False,
    },
    "audio_vae": {
        "model": {
            "params": {
                "ddconfig": LTX_CONFIG["audio_vae"]["model"]["params"]["ddconfig"]
                | {"ch": 128, "ch_mult": [1, 2, 4], "num_res_blocks": 2, "resolution": 256, "mel_bins": 64},
                "sampling_rate": 16000,
            }
        }
    },
    "vocoder": {"upsample_initial_channel": 1024, "upsample_rates": [6, 5, 2, 2, 2], "upsample_kernel_sizes": [16, 15, 8, 4, 4], "stereo": True},
}


def constant(value: object, dtype: torch.dtype = torch.float32) -> Tensor:
    tensor = torch.as_tensor(value).to(dtype)
    return Tensor(tuple(tensor.shape), dtype, value=tensor)


def stored_bytes(data: bytes) -> Tensor:
    return constant(list(data), torch.uint8)


def fp8(layer: str, shape: tuple[int, ...]) -> dict[str, Tensor]:
    scale = shape[1] ** -0.5 / FP8_GAIN
    return {
        f"{layer}.weight": Tensor(shape, torch.float8_e4m3fn, gain=1 / scale),
        f"{layer}.weight_scale": constant(scale),
        f"{layer}.input_scale": constant(1 / 16),
        f"{layer}.comfy_quant": stored_bytes(json.dumps({"format": "float8_e4m3fn"}).encode()),
    }


def fp4(layer: str, shape: tuple[int, ...]) -> dict[str, Tensor]:
    rows, columns = shape
    return {
        f"{layer}.weight": Tensor((rows, columns // 2), torch.uint8),
        f"{layer}.weight_scale": constant(torch.ones(rows, columns // 16), torch.float8_e4m3fn),
        f"{layer}.weight_scale_2": constant(columns**-0.5 / 3),
        f"{layer}.comfy_quant": stored_bytes(json.dumps({"format": "nvfp4"}).encode()),
    }


def stored(layout: Layout, quantise: Quantiser | None = None, layers: str = "", dtype: torch.dtype = torch.bfloat16) -> Layout:
    """Gives the tensors their number formats. Linear layers whose names match the pattern are quantised."""
    tensors: dict[str, Tensor] = {}
    for name, tensor in layout.tensors.items():
        if quantise and len(tensor.shape) == 2 and name.endswith(".weight") and re.search(layers, name):
            tensors |= quantise(name.removesuffix(".weight"), tensor.shape)
        elif tensor.value is None:
            tensors[name] = replace(tensor, dtype=dtype, gain=GRAIN if re.match(r"(vae\.)?decoder\.conv_out", name) else tensor.gain)
        else:
            tensors[name] = tensor
    return Layout(tensors, layout.config)


def ltx2(quantise: Quantiser | None = None) -> Layout:
    layout = ltx_checkpoint(LTX2)
    layout.tensors["text_embedding_projection.aggregate_embed.weight"] = Tensor((3840, 3840 * 49))
    return stored(layout, quantise, r"\.transformer_blocks\.([1-9]|[1-3]\d|4[0-2])\.")  # blocks 1 to 42


def distilled_lora() -> Layout:
    tensors = {}
    for name, tensor in tensors_of(ltx_transformer(LTX2), "diffusion_model.").items():
        if len(tensor.shape) == 2 and name.endswith(".weight") and "connector" not in name:
            layer, rank = name.removesuffix(".weight"), min(DISTILLED_LORA_RANK, *tensor.shape)
            tensors[f"{layer}.lora_A.weight"] = Tensor((rank, tensor.shape[1]))
            tensors[f"{layer}.lora_B.weight"] = Tensor((tensor.shape[0], rank), gain=0.1)
    return stored(Layout(tensors))


def language_model(class_name: str, quantise: Quantiser | None = None) -> Layout:
    from comfy.ops import disable_weight_init
    from comfy.text_encoders import llama

    with torch.device("meta"):
        model = getattr(llama, class_name)({}, torch.bfloat16, "meta", disable_weight_init)
    tensors = {name: tensor for name, tensor in tensors_of(model).items() if "lm_head" not in name}
    return stored(Layout(tensors), quantise, r"^model\.layers\.")


def gemma() -> Layout:
    """Gemma's file holds its tokenizer, so this trains a small one on ComfyUI's README."""
    import folder_paths
    import sentencepiece

    tokenizer = io.BytesIO()
    readme = Path(folder_paths.__file__).with_name("README.md")
    sentencepiece.SentencePieceTrainer.train(
        input=str(readme), model_writer=tokenizer, vocab_size=800, pad_id=0, eos_id=1, bos_id=2, unk_id=3, byte_fallback=True, minloglevel=2
    )
    return Layout(language_model("Gemma3_12B", fp4).tensors | {"spiece_model": stored_bytes(tokenizer.getvalue())})


FULL_SIZE: dict[str, Callable[[], Layout]] = {
    "checkpoints/ltx-2-19b-dev-fp8": partial(ltx2, fp8),
    "checkpoints/ltx-2-19b-distilled": ltx2,
    "diffusion_models/flux-2-klein-base-4b": lambda: stored(flux_transformer(7680, 3072, 5, 20)),
    "diffusion_models/flux-2-klein-base-9b-fp8": lambda: stored(flux_transformer(12288, 4096, 8, 24), fp8, r"_blocks\."),
    "latent_upscale_models/ltx-2-spatial-upscaler-x2-1.0": lambda: stored(ltx_upscaler(1024, 4)),
    "loras/ltx-2-19b-distilled-lora-384": distilled_lora,
    "text_encoders/gemma_3_12B_it_fp4_mixed": gemma,
    "text_encoders/qwen_3_4b": partial(language_model, "Qwen3_4B"),
    "text_encoders/qwen_3_8b_fp8mixed": partial(language_model, "Qwen3_8B", fp8),
    "vae/flux2-vae": lambda: stored(flux_vae(128), dtype=torch.float32),
}
