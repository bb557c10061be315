package fingerprint_test

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/gpu/internal/fingerprint"
)

func bigEndian(n int) string    { return string(binary.BigEndian.AppendUint32(nil, uint32(n))) }
func littleEndian(n int) string { return string(binary.LittleEndian.AppendUint32(nil, uint32(n))) }

// formats build a file from its content and a stamp of 8 bytes. Both have an even length.
var formats = map[string]func(content, stamp string) string{
	"png": func(content, stamp string) string {
		chunk := func(kind, data string) string { return bigEndian(len(data)) + kind + data + "crc!" }
		return "\x89PNG\r\n\x1a\n" + chunk("tEXt", "CreationTime\x00"+stamp) + chunk("tEXt", "workflow\x00"+strings.TrimSpace(stamp)) +
			chunk("tEXt", "caption\x00"+content[:2]) + chunk("IDAT", content[2:]) + chunk("IEND", "")
	},
	"webp": func(content, stamp string) string {
		body := "WEBP" + "ANMF" + littleEndian(len(content)) + content + "EXIF" + littleEndian(len(stamp)) + stamp
		return "RIFF" + littleEndian(len(body)) + body
	},
	"tiff": func(content, stamp string) string {
		return "II*\x00" + littleEndian(8) + "\x01\x00" + "\x32\x01\x02\x00" + littleEndian(20) + littleEndian(26) + littleEndian(0) + stamp + "000000000000" + content
	},
	"mp4": func(content, stamp string) string {
		box := func(kind, data string) string { return bigEndian(8+len(data)) + kind + data }
		track := box("trak", box("tkhd", "\x01fff"+stamp+stamp+content[:2])+box("mdia", box("minf", box("stbl", box("stco", stamp)))))
		return box("ftyp", "isom") + box("mdat", content[4:]) + box("moov", box("mvhd", "\x00fff"+stamp+content[2:4])+track+box("udta", strings.TrimSpace(stamp)))
	},
	"matroska": func(content, stamp string) string {
		element := func(id, data string) string { return id + string([]byte{0x40, byte(len(data))}) + data }
		info := element("\x15\x49\xa9\x66", element("\x73\xa4", stamp)+element("\x44\x61", stamp)+element("\x44\x89", content[:2]))
		tracks := element("\x16\x54\xae\x6b", element("\xae", element("\x73\xc5", stamp)+element("\x86", content[2:4])))
		tags := element("\x12\x54\xc3\x67", strings.TrimSpace(stamp))
		return element("\x1a\x45\xdf\xa3", "webm") + element("\x18\x53\x80\x67", info+tracks+tags+element("\x1f\x43\xb6\x75", content[4:]))
	},
	"ogg": func(content, stamp string) string {
		return "OggS\x00\x00position" + stamp[:4] + "0001" + stamp[4:] + string([]byte{1, byte(len(content))}) + content
	},
}

func sumOf(t *testing.T, file string) fingerprint.Sum {
	t.Helper()
	sum, err := fingerprint.Of(t.Context(), strings.NewReader(file), int64(len(file)))
	if err != nil {
		t.Fatalf("%q: %v", file, err)
	}
	return sum
}

const content = "abcdefgh"

func TestOnlyContentCounts(t *testing.T) {
	for name, build := range formats {
		want := sumOf(t, build(content, "10:00:00"))
		if sumOf(t, build(content, "9:5     ")) != want {
			t.Errorf("%s: another timestamp gives another fingerprint", name)
		}
		for i := range content {
			if sumOf(t, build(content[:i]+"x"+content[i+1:], "10:00:00")) == want {
				t.Errorf("%s: a change in byte %d of the content is not noticed", name, i)
			}
		}
		if checkable := name != "tiff" && name != "ogg"; want.Complete != checkable {
			t.Errorf("%s: Complete is %v", name, want.Complete)
		}
	}
}

func TestTruncatedFileIsIncomplete(t *testing.T) {
	for name, build := range formats {
		file := build(content, "10:00:00")
		whole := sumOf(t, file)
		for n := range len(file) {
			if sum := sumOf(t, file[:n]); sum.Complete || sum.Hash == whole.Hash {
				t.Errorf("%s: the first %d of %d bytes pass for a whole file", name, n, len(file))
			}
		}
	}
}

func TestDamagedFileStillHasAFingerprint(t *testing.T) {
	for name, build := range formats {
		random := rand.New(rand.NewPCG(28, 1))
		for range 2000 {
			file := []byte(build(content, "10:00:00"))
			for range 1 + random.IntN(4) {
				file[random.IntN(len(file))] = []byte{0, 1, 0xff, byte(random.Uint32())}[random.IntN(4)]
			}
			if sumOf(t, string(file)).Hash == sumOf(t, string(file)+"\x01").Hash {
				t.Fatalf("%s: a byte after %q is not noticed", name, file)
			}
		}
	}
}

func TestCancelledContextStopsReading(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := fingerprint.Of(ctx, strings.NewReader(content), int64(len(content))); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
