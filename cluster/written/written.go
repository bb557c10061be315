// Package written reads text files as the programs of other people save them. It promises
// that the same text comes out whatever marks, line ends and Unicode form a file has, and it
// refuses to guess at letters: a password that was read wrongly keeps its owner out, and
// nobody knows why.
package written

import (
	"bytes"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"

	"github.com/ahelme/comfyume/cluster"
)

// Text is what stands in a file, with "\n" at the ends of its lines. In comments, which begin
// with #, letters that cannot be read do no harm.
func Text(raw []byte) (string, error) {
	if bytes.HasPrefix(raw, []byte("\xff\xfe")) || bytes.HasPrefix(raw, []byte("\xfe\xff")) { // Notepad's «Unicode», PowerShell's >
		var err error
		if raw, err = unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewDecoder().Bytes(raw); err != nil {
			return "", cluster.Errorf(cluster.Invalid, "the file cannot be read as UTF-16 text: %v", err)
		}
	}
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimPrefix(string(raw), "\ufeff"))
	if utf8.ValidString(text) && !strings.Contains(text, "\x00") {
		return text, nil
	}
	n := 0
	for line := range strings.Lines(text) {
		n++
		if comment := strings.HasPrefix(strings.TrimSpace(line), "#"); strings.Contains(line, "\x00") || !comment && !utf8.ValidString(line) {
			return "", cluster.Errorf(cluster.Invalid, "line %d contains characters that are not valid UTF-8: open the file in an editor and save it as UTF-8", n)
		}
	}
	return strings.ToValidUTF8(text, "?"), nil
}
