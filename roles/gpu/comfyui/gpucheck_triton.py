"""Compiles and runs one Triton kernel on the device that its argument names."""

import sys

import torch
import triton
import triton.language as tl


# Triton evaluates annotations as part of the kernel, so its pointers have none.
@triton.jit  # type: ignore[untyped-decorator]
def double(source, target, size: tl.constexpr):  # type: ignore[no-untyped-def]
    offsets = tl.arange(0, size)
    tl.store(target + offsets, tl.load(source + offsets) * 2)


if __name__ == "__main__":
    values = torch.arange(128, dtype=torch.float32, device=sys.argv[1])
    doubled = torch.zeros_like(values)
    double[(1,)](values, doubled, 128)
    if not torch.equal(doubled, values * 2):
        sys.exit("the kernel returned a wrong result")
