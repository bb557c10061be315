package written

import (
	"bytes"
	"encoding/binary"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"github.com/ahelme/comfyume/cluster"
)

// fromWide converts UTF-16 to UTF-8, and returns any other encoding unchanged.
func fromWide(raw []byte) (string, error) {
	var order binary.ByteOrder
	switch {
	case bytes.HasPrefix(raw, []byte("\xff\xfe")):
		order = binary.LittleEndian
	case bytes.HasPrefix(raw, []byte("\xfe\xff")):
		order = binary.BigEndian
	default:
		if order = unmarkedOrder(raw); order != nil {
			if text, ok := fromUTF16(raw, order); ok && !strings.ContainsFunc(text, isBinary) {
				return text, nil
			}
		}
		return string(raw), nil
	}
	text, ok := fromUTF16(raw, order)
	if !ok || order == binary.LittleEndian && endsInASCIILine(raw) {
		return "", cluster.Errorf(cluster.Invalid, "line %d is damaged or incomplete UTF-16 text: open the file in an editor and save it as UTF-8", strings.Count(lineEndings.Replace(text), "\n")+1)
	}
	return text, nil
}

// asciiLine is a line of 8-bit text. Three characters in a row tell it from Gurmukhi and Gujarati in
// UTF-16, where every other byte is a line feed.
var asciiLine = regexp.MustCompile(`^[ -~]{3}[\t\r\n -~]*\n$`)

// endsInASCIILine reports whether a shell appended 8-bit text to little-endian UTF-16.
func endsInASCIILine(raw []byte) bool {
	end := bytes.LastIndex(raw, []byte("\n\x00"))
	return end >= 0 && asciiLine.Match(raw[end+2:])
}

func isBinary(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) }

// unmarkedOrder returns the byte order of UTF-16 without a mark, or nil. It relies on the zero
// byte that each ASCII character has in UTF-16.
func unmarkedOrder(raw []byte) binary.ByteOrder {
	first := bytes.IndexByte(raw, 0)
	if first < 0 {
		return nil
	}
	// PowerShell's >> appends UTF-16 to 8-bit text, which would turn into Chinese characters.
	if head := raw[:first]; first > 2 && (bytes.ContainsRune(head[:first-1], '\n') || !bytes.ContainsFunc(head, func(r rune) bool { return r < ' ' || r > '~' })) {
		return nil
	}
	var zeros [2]int
	for i, b := range raw {
		if b == 0 {
			zeros[i%2]++
		}
	}
	switch {
	case hasStrayZeros(raw, zeros[0]+zeros[1]):
	case zeros[1] > 2*zeros[0]:
		return binary.LittleEndian
	case zeros[0] > 2*zeros[1]:
		return binary.BigEndian
	}
	return nil
}

// hasStrayZeros reports whether raw is 8-bit text apart from a few zero bytes.
func hasStrayZeros(raw []byte, zeros int) bool {
	if characters := len(raw) / 2; characters == 1 || zeros > 1 && 4*zeros >= characters {
		return false
	}
	rest := strings.ReplaceAll(string(raw), "\x00", "")
	return utf8.ValidString(rest) && !strings.ContainsFunc(rest, isBinary) || likelyWindows1252(rest)
}

// fromUTF16 returns the text up to the first invalid character, and whether that is all of it.
func fromUTF16(raw []byte, order binary.ByteOrder) (string, bool) {
	var out strings.Builder
	for ; len(raw) >= 2; raw = raw[2:] {
		r := rune(order.Uint16(raw))
		if utf16.IsSurrogate(r) {
			if len(raw) < 4 {
				break
			}
			if r = utf16.DecodeRune(r, rune(order.Uint16(raw[2:]))); r == utf8.RuneError {
				break
			}
			raw = raw[2:]
		}
		out.WriteRune(r)
	}
	return out.String(), len(raw) == 0
}

func fromWindows1252(line string) string {
	var out strings.Builder
	for i := range len(line) {
		out.WriteRune(charmap.Windows1252.DecodeByte(line[i]))
	}
	return out.String()
}

// maxAccentedRun is the most non-ASCII letters in a row in a Western European word.
const maxAccentedRun = 3

// likelyWindows1252 reports whether a line that is not UTF-8 reads as Western European text.
// Damaged UTF-8 and most other 8-bit encodings do not: they yield undefined characters, long
// runs of accented letters, or capitals and symbols in the middle of words.
func likelyWindows1252(line string) bool {
	for _, r := range line {
		// Windows-1252 text forms other UTF-8 sequences by accident, such as ß before a closing quote.
		if r != utf8.RuneError && (r >= 0x80 && r < 0x250 || r >= 0x800) {
			return false
		}
	}
	run, previous := 0, ' '
	for _, r := range fromWindows1252(line) {
		if run++; r < utf8.RuneSelf || !unicode.IsLetter(r) {
			run = 0
		}
		switch {
		case r == utf8.RuneError, isBinary(r), run > maxAccentedRun:
			return false
		case unicode.IsLower(previous) && strings.ContainsRune("ŠŽŒŸ‚ƒ„‡ˆ‰˜", r): // Mac Roman and DOS accents
			return false
		case unicode.IsLetter(r) && strings.ContainsRune("³¹", previous): // Polish ł and ą
			return false
		}
		previous = r
	}
	// In Mac Roman, ë is the opening single quote, which only closes a quotation in German.
	return !endsWordWithQuote(line)
}

func endsWordWithQuote(line string) bool {
	i := strings.IndexByte(line, 0x91)
	return i > 0 && line[i-1] >= 'a' && line[i-1] <= 'z' && strings.IndexByte(line, 0x82) < 0
}
