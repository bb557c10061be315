// Package weightstest makes model files for tests.
//
//	weightstest.go  all of it
package weightstest

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strings"
)

// Pointer is what Git leaves in the place of a model when it lacks LFS.
const Pointer = "version https://git-lfs.github.com/spec/v1\noid sha256:00\nsize 43000000000\n"

// File is a safetensors file of a header and its data, right or wrong.
func File(header string, data []byte) []byte {
	return append(append(binary.LittleEndian.AppendUint64(nil, uint64(len(header))), header...), data...)
}

// Noise is a sound file of so many bytes, of which the first 128 are its header.
func Noise(seed byte, size int) []byte {
	out := make([]byte, size)
	header := fmt.Sprintf(`{"w":{"dtype":"U8","shape":[%d],"data_offsets":[0,%[1]d]}}`, size-128)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(out[copy(out, File(fmt.Sprintf("%-120s", header), nil)):]) // it never fails
	return out
}

// Upscaler is a model that a real ComfyUI runs: it doubles a picture's size and adds a tint to each of its
// colours. RealESRGAN Compact adds its last layer to the enlarged picture, and all but that layer's bias is 0.
func Upscaler(tint int) []byte {
	var entries []string
	var data []byte
	add := func(name, shape string, n int, value float32) {
		entries = append(entries, fmt.Sprintf(`"body.%s":{"dtype":"F32","shape":[%s],"data_offsets":[%d,%d]}`, name, shape, len(data), len(data)+4*n))
		for range n {
			data, _ = binary.Append(data, binary.LittleEndian, value) // a float has a size
		}
	}
	add("0.weight", "3,3,3,3", 81, 0)
	add("0.bias", "3", 3, 0)
	add("1.weight", "3", 3, 0)
	add("2.weight", "12,3,3,3", 324, 0)
	add("2.bias", "12", 12, (float32(tint)+0.25)/255) // ComfyUI rounds down
	return File(fmt.Sprintf("%-504s", "{"+strings.Join(entries, ",")+"}"), data)
}

// Sum is a SHA-256 as hubs write it.
func Sum(raw []byte) string { return fmt.Sprintf("%x", sha256.Sum256(raw)) }
