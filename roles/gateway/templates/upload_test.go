package templates_test

import (
	"encoding/binary"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

const (
	uploaded  = `{"nodes":[{"id":1,"type":"s","title":"Café NaN","widgets_values":[null]}],"definitions":{"subgraphs":[{"id":"s","nodes":[{"id":2,"type":"SaveVideo"}]}]},"version":0.4}`
	apiFormat = `{"1": {"class_type": "SaveVideo", "inputs": {"text": "nodes"}, "is_changed": [NaN]}}`
	pngStart  = "\x89PNG\r\n\x1a\n\x00\x00\x00\x0dIHDR"
	mp4Start  = "\x00\x00\x00\x14ftypisom\x00\x00\x02\x00isom"
)

func pngText(kind, key, text string) string {
	return string(binary.BigEndian.AppendUint32(nil, uint32(len(key)+1+len(text)))) + kind + key + "\x00" + text + "{\"\xfe\x41" // an awkward checksum
}

func mp4Tag(text string) string { return "\x00\x00\x01\x00data\x00\x00\x00\x01\x00\x00\x00\x00" + text }

func TestUploadsInEveryFormGiveTheSameWorkflow(t *testing.T) {
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(uploaded)) {
		wide = binary.LittleEndian.AppendUint16(wide, unit)
	}
	withNaN := strings.Replace(uploaded, "null", "NaN", 1)
	for name, file := range map[string]string{
		"byte order mark":  "\ufeff" + uploaded,
		"UTF-16":           string(wide),
		"Windows-1252":     strings.Replace(uploaded, "é", "\xe9", 1),
		"indented, CRLF":   strings.ReplaceAll(uploaded, ",", ",\r\n\t") + "\r\n",
		"Markdown fence":   "```json\n" + uploaded + "\n```\n",
		"NaN":              withNaN,
		"PNG":              pngStart + pngText("tEXt", "prompt", apiFormat) + pngText("tEXt", "workflow", withNaN),
		"animated PNG":     pngStart + pngText("comf", "workflow", uploaded),
		"WebP":             "RIFF\x00\x01\x00\x00WEBPVP8X\x0a\x00EXIF\x00workflow:" + uploaded + "\x00prompt:" + apiFormat + "\x00",
		"MP4":              mp4Start + mp4Tag(apiFormat) + mp4Tag(uploaded) + "\x00\x00",
		"MP4 comment":      mp4Start + mp4Tag(`{"prompt": `+apiFormat+`, "workflow": `+uploaded+`}`),
		"MP4 comment text": mp4Start + mp4Tag(`{"workflow": `+strconv.Quote(uploaded)+`}`),
		"WebM":             "\x1a\x45\xdf\xa3\x01PROMPT\x44\x87\x40\x50" + apiFormat + "\x67\xc8\x41\x41WORKFLOW\x44\x87\x41\x20" + uploaded + "\x67\xc8",
	} {
		if got, err := templates.ReadUpload([]byte(file)); err != nil || string(got) != uploaded {
			t.Errorf("%s: %s, %v", name, got, err)
		}
	}
}

func TestUnusableUploadsSayWhatToDo(t *testing.T) {
	for file, want := range map[string]string{
		apiFormat:                                "Export instead of Export (API)",
		"\n\n<!DOCTYPE html>\n<html>" + uploaded: "Download raw file",
		"version https://git-lfs.github.com/spec/v1\nsize 12\n": "Git LFS pointer",
		"":                         "empty",
		"\ufeff \r\n":              "empty",
		"// exported\n" + uploaded: "line 1",
		`{"nodes":[{"type":"SaveVideo","mode":"0"}]}`: "must be a number",
		uploaded[:90]:      "incomplete",
		`{"name":"x"}`:     "not a ComfyUI workflow",
		"404: Not Found":   "not a ComfyUI workflow",
		`{"nodes":[]}`:     "no nodes",
		"PK\x03\x04\x14":   "Unzip",
		"\xff\xd8\xff\xe0": "no workflow in this image",
		pngStart + pngText("tEXt", "prompt", apiFormat):                 "no workflow in this image",
		mp4Start + mp4Tag(uploaded[:len(uploaded)-5]):                   "no workflow in this image", // its subgraph is whole
		`{"note":"` + strings.Repeat("a", templates.MaxWorkflow) + `"}`: "limit of 4 MB",
	} {
		if _, err := templates.ReadUpload([]byte(file)); err == nil || !strings.Contains(cluster.MessageOf(err), want) {
			t.Errorf("%.40q: got %v, want %q", file, err, want)
		}
	}
}

func TestAWorkflowIsFoundAmongAnyMediaData(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	noise := func() string {
		const alphabet = "{}\"\\:,[]\x00\xff n"
		out := make([]byte, random.IntN(300))
		for i := range out {
			out[i] = alphabet[random.IntN(len(alphabet))]
		}
		return string(out)
	}
	for range 500 {
		file := mp4Start + noise() + mp4Tag(uploaded) + noise()
		if got, err := templates.ReadUpload([]byte(file)); err != nil || string(got) != uploaded {
			t.Fatalf("%q: %s, %v", file, got, err)
		}
		cut := file[:random.IntN(len(file))]
		if got, err := templates.ReadUpload([]byte(cut)); err == nil && string(got) != uploaded {
			t.Fatalf("%q was misread as %s", cut, got)
		}
	}
}
