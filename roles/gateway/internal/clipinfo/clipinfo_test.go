package clipinfo_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/roles/gateway/internal/clipinfo"
)

// clips are 16×16 files written by ffmpeg, with what ffprobe -count_frames reports for them.
var clips = map[string]string{
	"24-stereo.mp4":       "121 frames, 5.042 s, 24.000 fps, 2 channels",
	"16.mp4":              "81 frames, 5.062 s, 16.000 fps, 0 channels",
	"16-trimmed.mp4":      "65 frames, 4.062 s, 16.000 fps, 0 channels",
	"23.976.mp4":          "121 frames, 5.047 s, 23.976 fps, 0 channels",
	"25-mono.mov":         "50 frames, 2.000 s, 25.000 fps, 1 channels",
	"30-fragmented.mp4":   "60 frames, 2.000 s, 30.000 fps, 0 channels",
	"variable.mov":        "105 frames, 4.000 s, 26.250 fps, 0 channels, variable",
	"24-stereo.webm":      "24 frames, 1.000 s, 24.000 fps, 2 channels",
	"23.976-streamed.mkv": "121 frames, 5.047 s, 23.976 fps, 0 channels",
	"variable.mkv":        "105 frames, 4.001 s, 26.243 fps, 0 channels, variable",
}

func load(t testing.TB, name string) []byte {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func read(raw []byte) (clipinfo.Info, error) {
	return clipinfo.Read(bytes.NewReader(raw), int64(len(raw)))
}

func TestRead(t *testing.T) {
	for name, want := range clips {
		info, err := read(load(t, name))
		got := fmt.Sprintf("%d frames, %.3f s, %.3f fps, %d channels", info.Frames, info.Seconds, info.Rate, info.Channels)
		if info.Variable {
			got += ", variable"
		}
		if err != nil || got != want {
			t.Errorf("%s: got %s, %v; want %s", name, got, err, want)
		}
		if info.Width != 16 || info.Height != 16 {
			t.Errorf("%s: got %d×%d pixels, want 16×16", name, info.Width, info.Height)
		}
	}
}

func box(name string, parts ...[]byte) []byte {
	body := bytes.Join(parts, nil)
	return slices.Concat(words(uint32(len(body)+8)), []byte(name), body)
}

func words(values ...uint32) (out []byte) {
	for _, v := range values {
		out = binary.BigEndian.AppendUint32(out, v)
	}
	return out
}

func movie(timescale uint32, table []byte) []byte {
	return box("moov", box("trak", box("mdia",
		box("mdhd", words(0, 0, 0, timescale, 0, 0)),
		box("hdlr", words(0, 0), []byte("vide"), make([]byte, 13)),
		box("minf", box("stbl", box("stts", table))))))
}

func TestRefusesWhatIsNoClip(t *testing.T) {
	nested := box("moov")
	for range 1000 {
		nested = box("moov", nested)
	}
	for name, raw := range map[string][]byte{
		"empty":              nil,
		"text":               []byte("this is not a video"),
		"no timescale":       movie(0, words(0, 1, 24, 1)),
		"no duration":        movie(24, words(0, 1, 24, 0)),
		"centuries":          movie(1, words(0, 1, 1<<31, 1<<31)),
		"deeply nested":      nested,
		"too many boxes":     append(bytes.Repeat(box("free"), 200_001), movie(24, words(0, 1, 24, 1))...),
		"too many elements":  append(load(t, "variable.mkv"), bytes.Repeat([]byte{0xec, 0x80}, 1_000_000)...),
		"Matroska, no track": []byte("\x1a\x45\xdf\xa3\x80"),
	} {
		if info, err := read(raw); !errors.Is(err, clipinfo.ErrUnreadable) {
			t.Errorf("%s: got %+v, %v", name, info, err)
		}
	}
}

func TestLengthIsTheSumOfAnyFrameDurations(t *testing.T) {
	random := rand.New(rand.NewPCG(25, 1))
	for range 500 {
		table, frames, ticks := words(0, 1<<31), uint32(0), uint32(0) // the declared count is not trusted
		for run := range 2 + random.Uint32N(5) {
			count, each := 2+random.Uint32N(200), 20*(run+1)
			table = append(table, words(count, each)...)
			frames += count
			ticks += count * each
		}
		info, err := read(movie(600, table))
		if off := info.Seconds - float64(ticks)/600; err != nil || info.Frames != int64(frames) || !info.Variable || off*off > 1e-12 {
			t.Fatalf("%d frames in %d ticks: got %+v, %v", frames, ticks, info, err)
		}
	}
}

func checkBounds(t *testing.T, raw []byte) {
	t.Helper()
	info, err := read(raw)
	sane := info.Frames > 0 && info.Seconds > 0 && info.Seconds <= 7*24*3600 && info.Rate > 0 && info.Rate <= 1000 && info.Channels >= 0
	if sane != (err == nil) {
		t.Fatalf("got %+v, %v for % x", info, err, raw)
	}
}

func TestCorruptFilesGiveAnErrorOrSaneValues(t *testing.T) {
	for name := range clips {
		random := rand.New(rand.NewPCG(25, 2))
		original := load(t, name)
		for range 300 {
			raw := slices.Clone(original)
			for range 1 + random.IntN(20) {
				raw[random.IntN(len(raw))] = []byte{0, 1, 0xff, byte(random.Uint32())}[random.IntN(4)]
			}
			checkBounds(t, raw)
			checkBounds(t, raw[:random.IntN(len(raw))])
		}
	}
}

func FuzzRead(f *testing.F) {
	for name := range clips {
		f.Add(load(f, name))
	}
	f.Fuzz(checkBounds)
}
