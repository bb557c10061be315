"""The tensors of the templates' models, and their tiny sizes.

ComfyUI's model classes supply the names and shapes. They are imported inside the functions,
because ComfyUI's folder is known only at run time.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Any

import torch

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
class Tensor:
    shape: tuple[int, ...]
    dtype: torch.dtype = torch.float16
    gain: float = 1  # multiplies the random values
    value: torch.Tensor | None = None  # instead of random values


@dataclass(frozen=True)
class Layout:
    """The tensors of one file, and the settings that ComfyUI reads from its header."""

    tensors: dict[str, Tensor]
    config: Config = field(default_factory=dict)


def tensors_of(module: torch.nn.Module, prefix: str = "") -> dict[str, Tensor]:
    return {prefix + name: Tensor(tuple(value.shape)) for name, value in module.state_dict().items()}


def text_encoder(width: int) -> Layout:
    return Layout({TEXT_TABLE: Tensor((256, width))})


def flux_transformer(text_width: int, width: int = 128, double_blocks: int = 1, single_blocks: int = 1) -> Layout:
    """By default, one attention head, and one block of each kind."""
    from comfy.ldm.flux.model import Flux
    from comfy.model_detection import detect_unet_config
    from comfy.ops import disable_weight_init

    # From these few tensors ComfyUI recognises Flux.2 and works out all other settings.
    outline = {
        "img_in.weight": torch.empty(width, LATENT_CHANNELS),
        "txt_in.weight": torch.empty(width, text_width),
        "double_stream_modulation_img.lin.weight": torch.empty(0),
        **{f"double_blocks.{i}.img_attn.norm.key_norm.weight": torch.empty(0) for i in range(double_blocks)},
        **{f"single_blocks.{i}.linear1.weight": torch.empty(0) for i in range(single_blocks)},
    }
    settings = detect_unet_config(outline, "")
    return Layout(tensors_of(Flux(operations=disable_weight_init, device="meta", **settings)))


def flux_vae(decoder_width: int = 32) -> Layout:
    """The encoder is always full-size, because ComfyUI fixes its width."""
    from comfy.ldm.models.autoencoder import AutoencoderKL

    channels = LATENT_CHANNELS // 4
    settings = {
        "ch": decoder_width,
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
    return Layout(tensors_of(vae))


def ltx_transformer(config: Config) -> torch.nn.Module:
    from comfy.ldm.lightricks.av_model import LTXAVModel
    from comfy.ops import disable_weight_init

    return LTXAVModel(operations=disable_weight_init, device="meta", **config["transformer"])


def ltx_checkpoint(config: Config) -> Layout:
    """The transformer for video and sound, both VAEs and the vocoder."""
    from comfy.ldm.lightricks.vae.audio_vae import AudioVAE
    from comfy.ldm.lightricks.vae.causal_video_autoencoder import VideoVAE

    audio = AudioVAE({"config": config})
    with torch.device("meta"):
        video = VideoVAE(config=config["vae"])
    tensors = (
        tensors_of(ltx_transformer(config), "model.diffusion_model.")
        | tensors_of(video, "vae.")
        | tensors_of(audio.autoencoder, "audio_vae.")
        | tensors_of(audio.vocoder, "vocoder.")
    )
    return Layout(tensors, config)


def ltx_upscaler(width: int = 32, blocks: int = 1) -> Layout:
    from comfy.ldm.lightricks.latent_upsampler import LatentUpsampler
    from comfy.ops import disable_weight_init

    config = {
        "dims": 3,
        "in_channels": LATENT_CHANNELS,
        "mid_channels": width,
        "num_blocks_per_stage": blocks,
    }
    return Layout(tensors_of(LatentUpsampler.from_config(config, disable_weight_init)), config)


def ltx_lora() -> Layout:
    layer = "diffusion_model.transformer_blocks.0.attn2.to_v"
    return Layout(
        {
            f"{layer}.lora_A.weight": Tensor((LORA_RANK, LTX_WIDTH)),
            f"{layer}.lora_B.weight": Tensor((LTX_WIDTH, LORA_RANK)),
        }
    )


TINY: dict[str, Callable[[], Layout]] = {
    "checkpoints/ltx-2-19b-dev-fp8": partial(ltx_checkpoint, LTX_CONFIG),
    "checkpoints/ltx-2-19b-distilled": partial(ltx_checkpoint, LTX_CONFIG),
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
