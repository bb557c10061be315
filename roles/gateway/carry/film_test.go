package carry

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/takes"
	desk "github.com/ahelme/comfyume/roles/gateway/takes"
)

// box is one of an MP4 file: its size, its name, what is in it.
func box(name string, parts ...[]byte) []byte {
	body := bytes.Join(parts, nil)
	return append(append(binary.BigEndian.AppendUint32(nil, uint32(len(body)+8)), name...), body...)
}

func words(n ...uint32) (out []byte) {
	for _, v := range n {
		out = binary.BigEndian.AppendUint32(out, v)
	}
	return out
}

// track has frames that last so many of scale parts of a second.
func track(kind string, scale, frames, each uint32) []byte {
	return box("trak", box("mdia",
		box("mdhd", words(0, 0, 0, scale, frames*each, 0)),
		box("hdlr", words(0, 0), []byte(kind), make([]byte, 13)),
		box("minf", box("stbl", box("stts", words(0, 2, frames-1, each, 1, each+1))))))
}

func film() []byte {
	return bytes.Join([][]byte{box("ftyp", []byte("isom"), words(0)), box("mdat", make([]byte, 3000)), box("moov", track("soun", 48000, 400, 1024), track("vide", 24000, 121, 1001))}, nil)
}

func TestStarredFilmsAreACut(t *testing.T) {
	found := measure(bytes.NewReader(film()))
	if found != (length{121, 24}) {
		t.Fatalf("the film has %+v", found)
	}
	take := func(name, note string, mark takes.Mark, l length) packed {
		return packed{Take: desk.Take{Take: takes.Take{Mark: mark, Note: note}, File: files.File{}}, Path: "Takes/Rain/" + name, length: l}
	}
	got := string(cut([]packed{
		take("001 rain.mp4", "", takes.Star, found), take("002 rain.mp4", "", "", found), take("003 rain.mp4", "warmer\nlight", takes.Star, length{48, 24}), take("004.exr", "", takes.Star, length{}), take("005 slow.mp4", "", takes.Star, length{18, 12}),
	}))
	want := strings.TrimLeft(`
TITLE: Starred films
FCM: NON-DROP FRAME

001  AX       V     C        00:00:00:00 00:00:05:01 01:00:00:00 01:00:05:01
* FROM CLIP NAME: 001 rain.mp4

002  AX       V     C        00:00:00:00 00:00:02:00 01:00:05:01 01:00:07:01
* FROM CLIP NAME: 003 rain.mp4
* COMMENT: warmer light

003  AX       V     C        00:00:00:00 00:00:01:06 01:00:07:01 01:00:08:13
* FROM CLIP NAME: 005 slow.mp4
`, "\n")
	if got != want {
		t.Errorf("the cut is\n%s\nnot\n%s", got, want)
	}
}

// FuzzFilm: whatever a stranger's program calls a film is read in bounds.
func FuzzFilm(f *testing.F) {
	f.Add(film())
	f.Add(box("moov", box("moov", box("trak"), words(0))))
	f.Add(box("moov", words(1), []byte("stts")))
	f.Add(box("moov", box("trak", box("mdia", box("hdlr", words(0, 0), []byte("vide"), make([]byte, 13)), box("minf", box("stbl", box("stts", words(0, 1<<31, 5, 6))))))))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if l := measure(bytes.NewReader(raw)); l.rate < 0 || l.rate > maxRate || l.frames < 0 {
			t.Errorf("%+v", l)
		}
	})
}
