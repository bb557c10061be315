package parcel_test

import (
	"archive/zip"
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/roles/gateway/parcel"
)

type contents struct{ *bytes.Reader }

func (contents) Close() error { return nil }

func text(name, s string) parcel.File {
	return parcel.File{
		Name: name, Size: int64(len(s)), Mark: s, Modified: time.Date(2026, 12, 21, 14, 30, 0, 0, time.UTC),
		Open: func() (parcel.Contents, error) { return contents{bytes.NewReader([]byte(s))}, nil },
	}
}

func read(t *testing.T, p *parcel.Parcel, start, end int64) []byte {
	t.Helper()
	r := p.Read(t.Context(), start, end)
	raw, err := io.ReadAll(r)
	if err != nil || r.Close() != nil {
		t.Fatalf("bytes %d to %d: %v", start, end, err)
	}
	return raw
}

// Whoever goes on anywhere gets the same bytes, also from a gateway that has not sent the first ones.
func TestAnyPartIsTheSame(t *testing.T) {
	files := []parcel.File{
		text("Takes/Scene 3/001 é.png", strings.Repeat("picture", 3000)), text("Takes/scene 3/001 É.png", "another"),
		text("empty.txt", ""), text("Takes.csv", "a,b\n"), text("Takes.csv", "c,d\n"),
	}
	made := func() *parcel.Parcel {
		p, err := parcel.New(files, &parcel.Sums{})
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	p := made()
	whole := read(t, p, 0, p.Size()-1)
	if int64(len(whole)) != p.Size() || made().Mark() != p.Mark() {
		t.Fatalf("%d bytes, said were %d", len(whole), p.Size())
	}
	for start := int64(0); start < p.Size(); start += 97 {
		for _, end := range []int64{start, min(start+1000, p.Size()-1), p.Size() - 1} {
			if part := read(t, made(), start, end); !bytes.Equal(part, whole[start:end+1]) {
				t.Fatalf("bytes %d to %d are others", start, end)
			}
		}
	}
	z, err := zip.NewReader(bytes.NewReader(whole), p.Size())
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for i, f := range z.File {
		r, err := f.Open()
		if err != nil {
			t.Fatal(err)
		}
		if raw, err := io.ReadAll(r); err != nil || string(raw) != files[i].Mark || !f.Modified.Equal(files[i].Modified) {
			t.Errorf("%s: %d bytes of %s, %v", f.Name, len(raw), f.Modified, err)
		}
		names = append(names, f.Name)
	}
	if got := strings.Join(names, "|"); got != "Takes/Scene 3/001 é.png|Takes/scene 3/001 É (2).png|empty.txt|Takes.csv|Takes (2).csv" {
		t.Error(got)
	}
	unpacked(t, whole)
}

// unpacked has other people's programs look at it, where there are any.
func unpacked(t *testing.T, whole []byte) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "home.zip")
	if err := os.WriteFile(file, whole, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, command := range [][]string{{"unzip", "-tqq", file}, {"python3", "-m", "zipfile", "-t", file}, {"bsdtar", "-tf", file}} {
		if _, err := exec.LookPath(command[0]); err != nil {
			continue
		}
		if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", command[0], err, out)
		}
	}
}

// huge is a file of zeros that nobody has to keep.
type huge int64

func (n huge) ReadAt(p []byte, off int64) (int, error) {
	if int64(n)-off < int64(len(p)) {
		clear(p[:int64(n)-off])
		return int(int64(n) - off), io.EOF
	}
	clear(p)
	return len(p), nil
}
func (huge) Close() error { return nil }

// A film of 5 GB has the sizes that a ZIP of the nineties cannot write, and the end of it is there
// without the beginning.
func TestMoreThanFourGigabytes(t *testing.T) {
	const size = 5 << 30
	film := parcel.File{Name: "film.mov", Size: size, Mark: "film", Open: func() (parcel.Contents, error) { return huge(size), nil }}
	p, err := parcel.New([]parcel.File{text("a", "a"), film, text("b", "b")}, &parcel.Sums{})
	if err != nil {
		t.Fatal(err)
	}
	z, err := zip.NewReader(part{t, p}, p.Size())
	if err != nil {
		t.Fatal(err)
	}
	if f := z.File[1]; f.UncompressedSize64 != size || f.CRC32 == 0 {
		t.Errorf("the film has %d bytes, sum %x", f.UncompressedSize64, f.CRC32)
	}
	if r, err := z.File[2].Open(); err != nil {
		t.Error(err)
	} else if raw, err := io.ReadAll(r); string(raw) != "b" || err != nil {
		t.Errorf("behind it: %q, %v", raw, err)
	}
	head := read(t, p, 0, 200)
	if at := bytes.Index(head, []byte("film.mov")); !bytes.Contains(head[at:], []byte{1, 0, 16, 0, 0, 0, 0, 0x40, 1, 0, 0, 0}) {
		t.Errorf("its size does not stand before it: % x", head)
	}
}

// part reads a parcel as a file.
type part struct {
	*testing.T
	p *parcel.Parcel
}

func (r part) ReadAt(b []byte, off int64) (int, error) {
	n := copy(b, read(r.T, r.p, off, min(off+int64(len(b)), r.p.Size())-1))
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

func TestNames(t *testing.T) {
	for in, want := range map[string]string{
		"Scene 3": "Scene 3", `a/b\c:d`: "a_b_c_d", "con.png": "_con.png", "": "_", "..": "_", "end. ": "end", "\x00\n": "__", "\xff": "_",
		strings.Repeat("é", 200) + ".png": strings.Repeat("é", 88) + ".png",
	} {
		if got := parcel.Name(in); got != want {
			t.Errorf("%q became %q, want %q", in, got, want)
		}
	}
}

func TestTimesBefore1980AreClamped(t *testing.T) {
	for _, modified := range []time.Time{{}, time.UnixMilli(0)} {
		f := text("template.json", "{}")
		f.Modified = modified
		p, err := parcel.New([]parcel.File{f}, &parcel.Sums{})
		if err != nil {
			t.Fatal(err)
		}
		z, err := zip.NewReader(bytes.NewReader(read(t, p, 0, p.Size()-1)), p.Size())
		if err != nil {
			t.Fatal(err)
		}
		if got := z.File[0].Modified.Format(time.DateTime); got != "1980-01-02 00:00:00" {
			t.Errorf("%v is stored as %s", modified, got)
		}
	}
}
