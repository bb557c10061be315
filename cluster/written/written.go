// Package written reads text files as other programs save them: UTF-8 or UTF-16 with or without
// a byte order mark, or Windows-1252, with any line ending. What it cannot read with confidence,
// it refuses with the line and the cause. Its errors never quote a line, which may hold a password.
package written

import (
	"bytes"
	"strings"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
)

const byteOrderMark = "\ufeff"

// Decoded is the text of a file.
type Decoded struct {
	Text string // valid UTF-8, with "\n" at the end of each line
	// Guessed lists the lines, counted from 1, that were not Unicode and were read as Windows-1252.
	Guessed []int
}

// Text returns the text of a file as UTF-8, with "\n" at the end of each line.
func Text(raw []byte) (string, error) {
	d, err := Decode(raw)
	return d.Text, err
}

// Secret is Text for a password or token. It refuses to guess an encoding, because nobody
// would see that a letter was misread.
func Secret(raw []byte) (string, error) {
	d, err := Decode(raw)
	if len(d.Guessed) > 0 {
		return "", NotUTF8(d.Guessed[0])
	}
	return d.Text, err
}

// UTF8 is Text for callers whose own parser reports errors. It returns raw itself if that is
// already UTF-8 without a byte order mark, or cannot be decoded.
func UTF8(raw []byte) []byte {
	if utf8.Valid(raw) && bytes.IndexByte(raw, 0) < 0 && !bytes.HasPrefix(raw, []byte(byteOrderMark)) {
		return raw
	}
	text, err := Text(raw)
	if err != nil {
		return raw
	}
	return []byte(text)
}

// NotUTF8 returns the error for a line whose encoding is unknown.
func NotUTF8(line int) error {
	return cluster.Errorf(cluster.Invalid, "line %d contains characters that are not valid UTF-8: open the file in an editor and save it as UTF-8", line)
}

// lineEndings also covers CR CR LF, which results from converting a file to Windows twice.
var lineEndings = strings.NewReplacer("\r\r\n", "\n", "\r\n", "\n", "\r", "\n")

// Decode is Text that also reports where it guessed. Each line is decoded on its own, because
// several programs may have appended to a file.
func Decode(raw []byte) (Decoded, error) {
	if kind := binaryKind(raw); kind != "" {
		return Decoded{}, cluster.Errorf(cluster.Invalid, "the file is %s, not plain text", kind)
	}
	text, err := fromWide(raw)
	if err != nil {
		return Decoded{}, err
	}
	text = strings.TrimSuffix(lineEndings.Replace(text), "\x1a") // Windows's copy command appends Ctrl-Z
	var (
		d   Decoded
		out strings.Builder
		n   int
	)
	out.Grow(len(text))
	for line := range strings.Lines(text) {
		n++
		for strings.HasPrefix(line, byteOrderMark) { // concatenated files have one each
			line = line[len(byteOrderMark):]
		}
		if strings.Contains(line, "\x00") {
			return Decoded{}, NotUTF8(n)
		}
		if !utf8.ValidString(line) {
			comment := strings.HasPrefix(strings.TrimSpace(line), "#")
			if !comment && !likelyWindows1252(line) {
				return Decoded{}, NotUTF8(n)
			}
			line, d.Guessed = fromWindows1252(line), append(d.Guessed, n)
		}
		out.WriteString(line)
	}
	d.Text = out.String()
	return d, nil
}

// binaryKind names the formats that people most often choose instead of a text file.
func binaryKind(raw []byte) string {
	for _, format := range []struct{ signature, kind string }{
		{"PK\x03\x04", "a spreadsheet, a document or a ZIP archive"},
		{"\xd0\xcf\x11\xe0", "an Excel or Word document"},
		{`{\rtf`, "a rich text (RTF) document"},
		{"%PDF-", "a PDF"},
		{"\x89PNG", "a PNG image"},
		{"\xff\xd8\xff", "a JPEG image"},
		{"\x1f\x8b", "a gzip archive"},
	} {
		if bytes.HasPrefix(raw, []byte(format.signature)) {
			return format.kind
		}
	}
	return ""
}
