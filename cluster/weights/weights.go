// Package weights tells a model file from what only has its name, by reading its beginning. It
// promises to find pointers, error pages, and safetensors files that are cut off, in bounded memory. It
// refuses to vouch for the numbers: a flipped bit is found by the digest alone.
//
//	weights.go  all of it
package weights

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"io"
	"math/bits"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/catalogue"
)

// Bounds of a header: its bytes are the format's own; the largest models have some thousand tensors.
const (
	maxHeader  = 100_000_000
	maxTensors = 1 << 18
	maxEntry   = 1 << 10 // bytes that describe one
)

// Check says what is wrong with a file of so many bytes, "" if nothing is seen.
func Check(name string, f io.ReaderAt, size int64) catalogue.Trouble {
	if size == 0 {
		return catalogue.Empty
	}
	head := make([]byte, min(size, 256))
	if n, _ := f.ReadAt(head, 0); n < len(head) {
		return catalogue.Unreadable
	}
	text := strings.TrimLeft(string(head), " \t\r\n\ufeff")
	ending := strings.ToLower(path.Ext(name))
	switch {
	case strings.HasPrefix(text, "version https://git-lfs"):
		return catalogue.Pointer
	case strings.IndexAny(text, "<{") == 0 && bytes.IndexByte(head, 0) < 0: // a header's length has zeros
		return catalogue.WebPage
	case ending == ".gguf" && !bytes.HasPrefix(head, []byte("GGUF")):
		return catalogue.Malformed
	case ending != ".safetensors" && ending != ".sft":
		return ""
	case bytes.HasPrefix(head, []byte("PK\x03\x04")):
		return catalogue.Pickle
	case size < 8:
		return catalogue.CutOff
	}
	// The format, as its makers' README has it: the header's length, the header, and the tensors without a gap.
	n := binary.LittleEndian.Uint64(head)
	if n > maxHeader {
		return catalogue.Malformed
	}
	rest := size - 8 - int64(n)
	if rest < 0 {
		return catalogue.CutOff
	}
	switch end, ok := tensors(io.NewSectionReader(f, 8, int64(n))); {
	case !ok || end < uint64(rest):
		return catalogue.Malformed
	case end > uint64(rest):
		return catalogue.CutOff
	}
	return ""
}

// tensors reads a header and returns how many bytes it describes.
func tensors(header io.Reader) (end uint64, ok bool) {
	d := json.NewDecoder(header)
	if first, _ := d.Token(); first != json.Delim('{') {
		return 0, false
	}
	var all [][2]uint64
	for d.More() {
		var raw json.RawMessage
		name, err := d.Token()
		if err != nil || d.Decode(&raw) != nil {
			return 0, false
		}
		if name == "__metadata__" {
			continue
		}
		var t tensor
		if len(raw) > maxEntry || len(all) == maxTensors || json.Unmarshal(raw, &t) != nil || !t.fits() {
			return 0, false
		}
		all = append(all, t.Offsets)
	}
	slices.SortFunc(all, func(a, b [2]uint64) int { return cmp.Or(cmp.Compare(a[0], b[0]), cmp.Compare(a[1], b[1])) })
	for _, t := range all {
		if t[0] != end {
			return 0, false
		}
		end = t[1]
	}
	last, _ := d.Token()
	return end, last == json.Delim('}') && len(all) > 0
}

type tensor struct {
	Type    string    `json:"dtype"`
	Shape   []uint64  `json:"shape"`
	Offsets [2]uint64 `json:"data_offsets"`
}

var widths = map[string]uint64{"BOOL": 1, "U8": 1, "I8": 1, "F8_E4M3": 1, "F8_E5M2": 1, "I16": 2, "F16": 2, "BF16": 2, "I32": 4, "F32": 4, "I64": 8, "F64": 8}

// fits believes a type that it does not know: new ones come each year, and must not count as damage.
func (t tensor) fits() bool {
	size, known := widths[t.Type]
	for _, n := range t.Shape {
		var over uint64
		if over, size = bits.Mul64(size, n); over > 0 {
			return false
		}
	}
	return t.Type != "" && t.Offsets[0] <= t.Offsets[1] && (!known || size == t.Offsets[1]-t.Offsets[0])
}
