// Package sequence groups a user's output files into takes: the frames of an image sequence are
// one take, a companion file belongs to the take that it was saved with, and every other file is a
// take of its own. The replicated table keeps one row per file and one number per reported
// file, so groups and take numbers are derived on reading. That also covers the results of
// earlier releases.
package sequence

import (
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster/files"
)

// Frame is the name of a numbered image file, in parts.
type Frame struct {
	Stem   string // everything before the number, such as "plate_"
	Digits string // the number with its padding
	Ext    string // with its dot
}

// numberedImage matches "plate_00001_.png", "plate.1001.exr" and "plate.1001 (1).exr". GIF is
// absent: savers use it for whole animations.
var numberedImage = regexp.MustCompile(`^(.*?)(\d{1,9})_?(?: \(\d+\))?(\.(?i:png|jpe?g|webp|avif|exr|hdr|tiff?|dpx|bmp|tga))$`)

// ParseFrame splits a file name. It reports false for anything but a numbered image.
func ParseFrame(name string) (Frame, bool) {
	m := numberedImage.FindStringSubmatch(name)
	if m == nil {
		return Frame{}, false
	}
	return Frame{Stem: m[1], Digits: m[2], Ext: m[3]}, true
}

// Number returns the frame number.
func (f Frame) Number() int {
	n, _ := strconv.Atoi(f.Digits) // at most nine digits always fit
	return n
}

// Name returns the file name that editing and compositing software recognises as a frame: the
// number comes directly before the extension, without ComfyUI's trailing underscore.
func (f Frame) Name() string { return f.Stem + f.Digits + f.Ext }

// ClipName names the frames from f to last as editors do: "plate_[00001-00121].exr".
func (f Frame) ClipName(last Frame) string {
	return f.Stem + "[" + f.Digits + "-" + last.Digits + "]" + f.Ext
}

// key identifies the sequence that a frame belongs to.
type key struct {
	job, node, folder, stem, ext string
}

// keyOf reports false for a file that cannot be a frame.
func keyOf(f *files.File) (key, bool) {
	if f.Prompt == "" || f.Origin.Role == files.RoleStandalone || f.Origin.Role == files.RoleCompanion {
		return key{}, false
	}
	frame, ok := ParseFrame(f.Place.Name)
	if !ok {
		return key{}, false
	}
	return key{f.Prompt, NodeOf(f.Item), f.Place.Subfolder, frame.Stem, frame.Ext}, true
}

// NodeOf returns the node in an item of the form "NODE/LIST/INDEX".
func NodeOf(item string) string {
	parts := strings.Split(item, "/")
	if len(parts) < 3 {
		return item
	}
	return strings.Join(parts[:len(parts)-2], "/")
}

func (k key) id() string {
	sum := sha256.Sum256([]byte(strings.Join([]string{"sequence", k.job, k.node, k.folder, k.stem, k.ext}, "\x00")))
	return hex.EncodeToString(sum[:8])
}

// ID returns the take ID that f's sequence has if f is part of one, or "" if f cannot be a frame.
// It depends on the file alone, so a request can be resolved without reading any workflow.
func ID(f *files.File) string {
	k, ok := keyOf(f)
	if !ok {
		return ""
	}
	return k.id()
}

// Sort orders files by frame number. Other files come first.
func Sort(all []files.File) {
	numbers := make(map[string]int, len(all))
	for _, f := range all {
		if frame, ok := ParseFrame(f.Place.Name); ok {
			numbers[f.Place.Name] = frame.Number()
		}
	}
	slices.SortStableFunc(all, func(a, b files.File) int { return numbers[a.Place.Name] - numbers[b.Place.Name] })
}
