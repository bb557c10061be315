"""Keeps ComfyUI on the CPU while the agent believes that the machine has a GPU."""

from comfy.cli_args import args

args.cpu = True
