"""Writes tiny models with random weights under the names that the workshop's templates load.

Run this with ComfyUI's own Python. ComfyUI's model classes supply the names and shapes of the
tensors. They are imported inside the functions, because the folder is known only at run time.
"""

import argparse
import json
import sys
import zlib
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

import torch
from safetensors.torch import save

Shapes = dict[str, tuple[int, ...]]
Config = dict[str, Any]

TEXT_TABLE = "tiny_text_encoder.table"  # The pack recognises a stand-in by this tensor.

# The widths differ so that a text encoder fails with the wrong model, as the real ones do.
QWEN_4B_WIDTH = 24
QWEN_8B_WIDTH = 40
GEMMA_WIDTH = 32

LATENT_CHANNELS = 128
LTX_HEADS = 2
LTX_HEAD_WIDTH = 32
LTX_WIDTH = LTX_HEADS * LTX_HEAD_WIDTH
LORA_RANK = 4

LTX_CONFIG: Config = {
    "transformer": {
        "num_layers": 1,
        "num_attention_heads": LTX_HEADS,
        "attention_head_dim": LTX_HEAD_WIDTH,
        "cross_attention_dim": LTX_WIDTH,
        "audio_num_attention_heads": LTX_HEADS,
        "audio_attention_head_dim": LTX_HEAD_WIDTH // 2,
        "audio_cross_attention_dim": LTX_WIDTH // 2,
        "caption_channels": GEMMA_WIDTH,
        "connector_num_layers": 1,
        "connector_num_attention_heads": 1,
        "connector_attention_head_dim": GEMMA_WIDTH,
        "rope_type": "split",
        "causal_temporal_positioning": True,
        "use_middle_indices_grid": True,
    },
    # Three halvings and patches of 4 pixels give the real ratios: 32 in space and 8 in time.
    "vae": {
        "dims": 3,
        "latent_channels": LATENT_CHANNELS,
        "patch_size": 4,
        "blocks": [["compress_all", 1]] * 3 + [["res_x", 1]],
        "encoder_base_channels": 8,
        "decoder_base_channels": 8,
        "norm_layer": "pixel_norm",
        "spatial_padding_mode": "zeros",
    },
    "audio_vae": {
        "model": {
            "params": {
                "ddconfig": {
                    "ch": 8,
                    "ch_mult": [1, 1, 1],
                    "num_res_blocks": 1,
                    "in_channels": 2,
                    "out_ch": 2,
                    "z_channels": 8,
                    "resolution": 64,
                    "attn_resolutions": [],
                    "mid_block_add_attention": False,
                    "norm_type": "pixel",
                    "causality_axis": "height",
                }
            }
        }
    },
    # 100 spectrogram frames a second, of 10 * 6 * 4 samples each, give sound at 24 kHz.
    "vocoder": {
        "upsample_initial_channel": 32,
        "upsample_rates": [10, 6, 4],
        "upsample_kernel_sizes": [20, 12, 8],
        "resblock_kernel_sizes": [3],
    },
}


@dataclass(frozen=True)
class Layout:
    """The tensors of one file, and the settings that ComfyUI reads from its header."""

    shapes: Shapes
    config: Config = field(default_factory=dict)


def shapes_of(module: torch.nn.Module, prefix: str = "") -> Shapes:
    return {prefix + name: tuple(value.shape) for name, value in module.state_dict().items()}


def text_encoder(width: int) -> Layout:
    return Layout({TEXT_TABLE: (256, width)})


def flux_transformer(text_width: int) -> Layout:
    """One attention head, and one block of each kind."""
    from comfy.ldm.flux.model import Flux
    from comfy.model_detection import detect_unet_config
    from comfy.ops import disable_weight_init

    # From these few tensors ComfyUI recognises Flux.2 and works out all other settings.
    width = 128
    outline = {
        "img_in.weight": torch.empty(width, LATENT_CHANNELS),
        "txt_in.weight": torch.empty(width, text_width),
        "double_stream_modulation_img.lin.weight": torch.empty(0),
        "double_blocks.0.img_attn.norm.key_norm.weight": torch.empty(0),
        "single_blocks.0.linear1.weight": torch.empty(0),
    }
    settings = detect_unet_config(outline, "")
    return Layout(shapes_of(Flux(operations=disable_weight_init, **settings)))


def flux_vae() -> Layout:
    """A small decoder and a full-size encoder, because ComfyUI fixes the encoder's width."""
    from comfy.ldm.models.autoencoder import AutoencoderKL

    channels = LATENT_CHANNELS // 4
    settings = {
        "ch": 32,
        "ch_mult": [1, 2, 4, 4],
        "num_res_blocks": 2,
        "in_channels": 3,
        "out_ch": 3,
        "z_channels": channels,
        "double_z": True,
        "resolution": 64,
        "attn_resolutions": [],
        "batch_norm_latent": True,
    }
    encoder = settings | {"ch": 128}
    vae = AutoencoderKL(embed_dim=channels, ddconfig=encoder, decoder_ddconfig=settings)
    return Layout(shapes_of(vae))


def ltx_checkpoint() -> Layout:
    """The transformer for video and sound, both VAEs and the vocoder."""
    from comfy.ldm.lightricks.av_model import LTXAVModel
    from comfy.ldm.lightricks.vae.audio_vae import AudioVAE
    from comfy.ldm.lightricks.vae.causal_video_autoencoder import VideoVAE
    from comfy.ops import disable_weight_init

    transformer = LTXAVModel(operations=disable_weight_init, **LTX_CONFIG["transformer"])
    audio = AudioVAE({"config": LTX_CONFIG})
    shapes = (
        shapes_of(transformer, "model.diffusion_model.")
        | shapes_of(VideoVAE(config=LTX_CONFIG["vae"]), "vae.")
        | shapes_of(audio.autoencoder, "audio_vae.")
        | shapes_of(audio.vocoder, "vocoder.")
    )
    return Layout(shapes, LTX_CONFIG)


def ltx_upscaler() -> Layout:
    from comfy.ldm.lightricks.latent_upsampler import LatentUpsampler
    from comfy.ops import disable_weight_init

    config = {
        "dims": 3,
        "in_channels": LATENT_CHANNELS,
        "mid_channels": 32,
        "num_blocks_per_stage": 1,
    }
    return Layout(shapes_of(LatentUpsampler.from_config(config, disable_weight_init)), config)


def ltx_lora() -> Layout:
    layer = "diffusion_model.transformer_blocks.0.attn2.to_v"
    return Layout(
        {
            f"{layer}.lora_A.weight": (LORA_RANK, LTX_WIDTH),
            f"{layer}.lora_B.weight": (LTX_WIDTH, LORA_RANK),
        }
    )


MODELS: dict[str, Callable[[], Layout]] = {
    "checkpoints/ltx-2-19b-dev-fp8": ltx_checkpoint,
    "checkpoints/ltx-2-19b-distilled": ltx_checkpoint,
    "diffusion_models/flux-2-klein-4b": partial(flux_transformer, QWEN_4B_WIDTH),
    "diffusion_models/flux-2-klein-9b-fp8": partial(flux_transformer, QWEN_8B_WIDTH),
    "diffusion_models/flux-2-klein-base-4b": partial(flux_transformer, QWEN_4B_WIDTH),
    "diffusion_models/flux-2-klein-base-9b-fp8": partial(flux_transformer, QWEN_8B_WIDTH),
    "latent_upscale_models/ltx-2-spatial-upscaler-x2-1.0": ltx_upscaler,
    "loras/ltx-2-19b-distilled-lora-384": ltx_lora,
    "loras/ltx-2-19b-lora-camera-control-dolly-left": ltx_lora,
    "text_encoders/gemma_3_12B_it_fp4_mixed": partial(text_encoder, GEMMA_WIDTH),
    "text_encoders/qwen_3_4b": partial(text_encoder, QWEN_4B_WIDTH),
    "text_encoders/qwen_3_8b_fp8mixed": partial(text_encoder, QWEN_8B_WIDTH),
    "vae/flux2-vae": flux_vae,
    "vae/full_encoder_small_decoder": flux_vae,
}


def weights(model: str, name: str, shape: tuple[int, ...]) -> torch.Tensor:
    """Returns repeatable values with which a signal neither fades nor overflows."""
    if name.endswith(("bias", "running_mean", "mean-of-means")):
        return torch.zeros(shape)
    if len(shape) < 2:  # The scales and variances of normalising layers.
        return torch.ones(shape)
    generator = torch.Generator().manual_seed(zlib.crc32(f"{model}/{name}".encode()))
    values = torch.randn(shape, generator=generator)
    if name == TEXT_TABLE:
        return values - values.mean(dim=0)
    return values.div(values[0].numel() ** 0.5)


def serialise(model: str, layout: Layout) -> bytes:
    tensors = {name: weights(model, name, shape).half() for name, shape in layout.shapes.items()}
    return save(tensors, {"config": json.dumps(layout.config)} if layout.config else None)


def use_comfyui(folder: Path) -> None:
    """Makes ComfyUI importable on the CPU, without writing into its folder."""
    sys.dont_write_bytecode = True
    sys.path.insert(0, str(folder))
    from comfy.cli_args import args

    args.cpu = True


def main() -> None:
    parser = argparse.ArgumentParser(description="Write tiny models for the templates.")
    parser.add_argument("comfyui", type=Path, help="the folder that holds ComfyUI's main.py")
    parser.add_argument("models", type=Path, help="the folder to write the models into")
    options = parser.parse_args()

    if not (options.comfyui / "comfy").is_dir():
        parser.error(f"{options.comfyui} is not a ComfyUI folder")
    paths = {model: options.models / f"{model}.safetensors" for model in MODELS}
    for path in paths.values():
        if path.exists():
            parser.error(f"{path} exists and may be a real model; choose an empty folder")

    use_comfyui(options.comfyui)
    for model, path in paths.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        size = path.write_bytes(serialise(model, MODELS[model]()))
        print(f"{size:>10,} {path}")


if __name__ == "__main__":
    main()
