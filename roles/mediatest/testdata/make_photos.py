"""Writes photos/ beside this script. Needs NumPy, Pillow and pillow-heif.

Shown upright and in sRGB, each photo is mediatest's frame 7 in Orange, 320 by 192 pixels.
"""

import struct
from pathlib import Path

import numpy as np
import pillow_heif
from PIL import Image, PngImagePlugin

# Linear RGB to XYZ with a D50 white, as ICC profiles store it.
SRGB = np.array([[0.4361, 0.3851, 0.1431], [0.2225, 0.7169, 0.0606], [0.0139, 0.0971, 0.7141]])
P3 = np.array([[0.5151, 0.2920, 0.1571], [0.2412, 0.6922, 0.0666], [-0.0011, 0.0419, 0.7841]])
ADOBE = np.array([[0.6097, 0.2053, 0.1492], [0.3111, 0.6257, 0.0632], [0.0195, 0.0609, 0.7446]])
ADOBE_GAMMA = 563 / 256

# These store an image so that an EXIF orientation makes it upright.
STORE = {3: Image.Transpose.ROTATE_180, 5: Image.Transpose.TRANSPOSE, 6: Image.Transpose.ROTATE_90,
         7: Image.Transpose.TRANSVERSE, 8: Image.Transpose.ROTATE_270}


def fixed(*numbers):
    return b"".join(struct.pack(">i", round(n * 65536)) for n in numbers)


def profile(space):
    curve = b"para\0\0\0\0\0\3\0\0" + fixed(2.4, 1 / 1.055, 0.055 / 1.055, 1 / 12.92, 0.04045)
    if space is ADOBE:
        curve = b"curv\0\0\0\0" + struct.pack(">IHH", 1, 563, 0)
    white = fixed(0.9642, 1, 0.8249)
    tags = {b"wtpt": b"XYZ \0\0\0\0" + white}
    for i, channel in enumerate([b"r", b"g", b"b"]):
        tags[channel + b"XYZ"] = b"XYZ \0\0\0\0" + fixed(*space[:, i])
        tags[channel + b"TRC"] = curve
    table, data, start = struct.pack(">I", len(tags)), b"", 132 + 12 * len(tags)
    for name, body in tags.items():
        table += name + struct.pack(">II", start + len(data), len(body))
        data += body
    header = struct.pack(">I4xI", start + len(data), 4 << 24) + b"mntrRGB XYZ " + struct.pack(">6H", 2026, 1, 1, 0, 0, 0) + b"acsp"
    return (header.ljust(68, b"\0") + white).ljust(128, b"\0") + table + data


def frame(space):
    bits = [[255 * (7 >> bit & 1)] * 3 for bit in range(15, -1, -1)]
    rgb = np.array([[[255, 0, 255]] * 16, bits, 255 - np.array(bits)] + [[[210, 110, 40]] * 16] * 5) / 255
    light = np.where(rgb <= 0.04045, rgb / 12.92, ((rgb + 0.055) / 1.055) ** 2.4)
    light = np.clip(light @ (np.linalg.inv(space) @ SRGB).T, 0, 1)
    rgb = np.where(light <= 0.0031308, light * 12.92, 1.055 * light ** (1 / 2.4) - 0.055)
    if space is ADOBE:
        rgb = light ** (1 / ADOBE_GAMMA)
    return Image.fromarray(np.round(rgb * 255).astype(np.uint8)).resize((320, 192), Image.Resampling.NEAREST)


def save(name, space, orientation=1, icc=True, **options):
    image = frame(space)
    if orientation in STORE:
        exif = Image.Exif()
        exif.endian = "<" if space is ADOBE else ">"
        exif[0x0112] = orientation
        image, options["exif"] = image.transpose(STORE[orientation]), exif.tobytes()
    if icc:
        options["icc_profile"] = profile(space)
    image.save(Path(__file__).parent / "photos" / name, quality=100 if name.endswith("avif") else 90, **options)


pillow_heif.register_heif_opener()
cicp = PngImagePlugin.PngInfo()
cicp.add(b"cICP", bytes([12, 13, 0, 1]))
save("p3-rotated.jpg", P3, 6, optimize=True)
save("adobe-mirrored.jpg", ADOBE, 5, progressive=True)
save("upside-down.jpg", SRGB, 3, icc=False, optimize=True)
save("adobe-rotated.png", ADOBE, 8)
save("p3-tagged.png", P3, icc=False, pnginfo=cicp)
save("p3.webp", P3, lossless=True)
save("p3-rotated.avif", P3, 6)
save("adobe-mirrored.avif", ADOBE, 7, subsampling="4:4:4")
save("p3-rotated-tiles.heic", P3, 6, tile_size=128)
save("adobe-mirrored.heic", ADOBE, 5)
save("bt709-limited.heic", SRGB, icc=False, matrix_coefficients=1, full_range_flag=0, color_primaries=1, transfer_characteristics=13)
deep = pillow_heif.from_bytes("RGB;16", (320, 192), (np.asarray(frame(P3)).astype("<u2") * 257).tobytes())
deep.save(Path(__file__).parent / "photos" / "p3-10-bit.heif", quality=90, chroma=422,
          matrix_coefficients=1, full_range_flag=1, color_primaries=12, transfer_characteristics=13)
