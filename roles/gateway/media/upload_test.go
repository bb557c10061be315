package media

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"mime/multipart"
	"path"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
)

func TestUploadNames(t *testing.T) {
	for sent, want := range map[string]string{
		`C:\Footage\Szene 1 – Größe.MOV`: "Szene 1 – Größe.MOV",
		"../../clip.mp4":                 "clip.mp4",
		"two\nlines.mp4":                 "two lines.mp4",
		"clip\u202e4pm.exe":              "clip4pm.exe",
	} {
		if got, err := PlainName(sent); err != nil || got != want {
			t.Errorf("%q: got %q (%v), want %q", sent, got, err, want)
		}
	}
}

func TestAcceptedUploadsStayInTheirArea(t *testing.T) {
	random, parts := rand.New(rand.NewPCG(1, 2)), []string{"a", "é", " ", "/", `\`, ".", "..", "\x00", "\u202e"}
	text := func() (s string) {
		for range random.IntN(5) {
			s += parts[random.IntN(len(parts))]
		}
		return s
	}
	accepted := 0
	for range 5000 {
		f := form{name: text(), fields: map[string]string{"subfolder": text()}}
		place, err := f.target()
		if err != nil {
			continue
		}
		accepted++
		stored := path.Join("input", place.Subfolder, place.Name)
		if !strings.HasPrefix(stored, "input/") || path.Base(stored) != place.Name || strings.ContainsAny(stored, "\\\x00") {
			t.Fatalf("%q in %q is stored as %#v", f.name, f.fields["subfolder"], place)
		}
	}
	if accepted < 100 {
		t.Errorf("only %d uploads were accepted", accepted)
	}
}

func TestFormLimits(t *testing.T) {
	for name, tt := range map[string]struct {
		field, file, cutOff int
		want                cluster.Code
	}{
		"within the limits": {field: maxField, file: 100},
		"field too long":    {field: maxField + 1, want: cluster.Invalid},
		"file too large":    {file: 2 * maxField, want: cluster.TooLarge},
		"interrupted":       {file: 1000, cutOff: 500, want: cluster.Invalid},
	} {
		var body bytes.Buffer
		w := multipart.NewWriter(&body)
		fieldErr := w.WriteField("note", strings.Repeat("a", tt.field))
		part, partErr := w.CreateFormFile("image", "clip.mp4")
		_, writeErr := part.Write(make([]byte, tt.file))
		if err := errors.Join(fieldErr, partErr, writeErr, w.Close()); err != nil {
			t.Fatal(err)
		}
		body.Truncate(body.Len() - tt.cutOff)

		f := form{part: "image", fields: map[string]string{}}
		file, err := f.read(multipart.NewReader(&limitedReader{r: &body, left: 2 * maxField, limit: 2 * maxField}, w.Boundary()))
		if err == nil {
			_, err = io.Copy(io.Discard, file)
		}
		if err != nil {
			err = uploadError(err)
		}
		if cluster.CodeOf(err) != tt.want {
			t.Errorf("%s: got %v, want code %q", name, err, tt.want)
		}
	}
}
