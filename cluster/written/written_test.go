package written_test

import (
	"encoding/pem"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/written"
)

// TestTheSameTextFromEveryEditor: what Notepad, PowerShell, a spreadsheet and an old Mac make
// of one file reads the same.
func TestTheSameTextFromEveryEditor(t *testing.T) {
	const want = "# class\nname=Zoë\n"
	wide := func(order func(hi, lo byte) string) (out string) {
		for _, r := range "\ufeff" + strings.ReplaceAll(want, "\n", "\r\n") {
			out += order(byte(r>>8), byte(r))
		}
		return out
	}
	for what, saved := range map[string]string{
		"as it is":                want,
		"a byte order mark":       "\ufeff" + want,
		"lines of Windows":        strings.ReplaceAll(want, "\n", "\r\n"),
		"lines of an old Mac":     strings.ReplaceAll(want, "\n", "\r"),
		"UTF-16, little end":      wide(func(hi, lo byte) string { return string([]byte{lo, hi}) }),
		"UTF-16, big end":         wide(func(hi, lo byte) string { return string([]byte{hi, lo}) }),
		"a comment in Latin-1":    strings.Replace(want, "class", "class of M\xfcller", 1),
		"a comment in Shift JIS":  strings.Replace(want, "class", "class\x81\x40", 1),
		"Latin-1":                 "# class\nname=Zo\xeb\n",
		"UTF-16 that has no mark": wide(func(hi, lo byte) string { return string([]byte{lo, hi}) })[2:],
		"converted twice":         strings.ReplaceAll(want, "\n", "\r\r\n"),
		"joined by copy":          "\ufeff# class\r\n\ufeffname=Zoë\r\n\x1a",
	} {
		got, err := written.Text([]byte(saved))
		if got = strings.NewReplacer(" of Müller", "", "\ufffd@", "").Replace(got); err != nil || got != want {
			t.Errorf("%s: %q, %v", what, got, err)
		}
	}
}

func encode(t *testing.T, e encoding.Encoding, text string) []byte {
	t.Helper()
	raw, err := e.NewEncoder().Bytes([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func TestAnyTextInAnyEncoding(t *testing.T) {
	western := []string{"Zoë", "Grüße", "„Gruß“", "O’Brien", "São", "Œuvre", "5 €", "Þórður", "name=x", "1,2", "¿Qué?"}
	all := append([]string{"Иван", "王一", "می\u200cروم", "👩\u200d🎤"}, western...)
	random := rand.New(rand.NewPCG(32, 3))
	for _, e := range []encoding.Encoding{
		unicode.UTF8, unicode.UTF8BOM, charmap.Windows1252,
		unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM),
		unicode.UTF16(unicode.BigEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM),
	} {
		words := all
		if e == charmap.Windows1252 {
			words = western
		}
		for range 300 {
			var want string
			for range 1 + random.IntN(5) {
				want += words[random.IntN(len(words))] + " - " + words[random.IntN(len(words))] + "\n"
			}
			saved := strings.ReplaceAll(want, "\n", []string{"\n", "\r\n", "\r"}[random.IntN(3)])
			if got, err := written.Text(encode(t, e, saved)); err != nil || got != want {
				t.Fatalf("%q in %v was read as %q, %v", saved, e, got, err)
			}
		}
	}
}

func TestAnyBytesGiveTextOrAnError(t *testing.T) {
	random := rand.New(rand.NewPCG(32, 4))
	const alphabet = "a#\n\r\x00\xff\xfe\xd8\xdc\xc3\xa9\x81"
	for range 5000 {
		raw := make([]byte, random.IntN(10))
		for i := range raw {
			raw[i] = alphabet[random.IntN(len(alphabet))]
		}
		if got, err := written.Text(raw); !utf8.ValidString(got) || strings.ContainsAny(got, "\x00\r") || err != nil && cluster.CodeOf(err) != cluster.Invalid {
			t.Fatalf("%q was read as %q, %v", raw, got, err)
		}
	}
}

func TestOtherEncodingsAreRefused(t *testing.T) {
	for raw, want := range map[string]string{
		"a\n" + string(encode(t, charmap.Windows1251, "Иван")): "line 2 contains",
		string(encode(t, charmap.Windows1250, "Małgorzata")):   "line 1 contains",
		string(encode(t, charmap.Macintosh, "René")):           "line 1 contains",
		string(encode(t, charmap.Macintosh, "Zoë")):            "line 1 contains",
		string(encode(t, charmap.CodePage850, "Müller")):       "line 1 contains",
		"Zoë and Zo\xeb":             "line 1 contains",
		"A=1\nB\x00=\x002\x00\n\x00": "line 2 contains",
		"\xff\xfea\x00\n\x00b":       "line 2 is damaged",
		"\xff\xfea\x00\n\x00Bo Li\n": "line 2 is damaged",
		"PK\x03\x04":                 "a spreadsheet",
		`{\rtf1\ansi Zoe}`:           "rich text",
	} {
		if got, err := written.Text([]byte(raw)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q was read as %q, %v; want %q", raw, got, err, want)
		}
	}
	if got, err := written.Secret([]byte("#Gr\xfc\xdfe")); err == nil || !strings.Contains(err.Error(), "save it as UTF-8") {
		t.Errorf("a password was guessed: %q, %v", got, err)
	}
}

func TestStrayZeroIsNotUTF16(t *testing.T) {
	for _, text := range []string{"1\tZoë\tExample\n2\tBo\tLi\n", "Zo\xeb Example, Jonas Sample\n", "NAME=Иван Петров\n", "A=1\n", "王一\n"} {
		for _, text := range []string{text, text + " "} { // UTF-16 has an even length
			for at := range len(text) + 1 {
				raw := text[:at] + "\x00" + text[at:]
				if got, err := written.Text([]byte(raw)); err == nil && utf8.RuneStart((text + " ")[at]) {
					t.Errorf("%q was read as %q", raw, got)
				}
			}
		}
	}
	if got, err := written.Text([]byte("1\tZoë\x00\tExample\n2\tBo\x00\tLi\n")); err == nil {
		t.Errorf("two zeros were read as %q", got)
	}
	for _, want := range []string{"a", "张三\n李四\n", "Александра\n", "ਸਿੰਘ\nਸਿੰਘ"} {
		for _, mark := range []unicode.BOMPolicy{unicode.UseBOM, unicode.IgnoreBOM} {
			if got, err := written.Text(encode(t, unicode.UTF16(unicode.LittleEndian, mark), want)); got != want && (mark == unicode.UseBOM || err == nil) {
				t.Errorf("%q was read as %q, %v", want, got, err)
			}
		}
	}
}

func TestPEMAsPeopleJoinAndPasteIt(t *testing.T) {
	one := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: make([]byte, 100)}))
	for _, text := range []string{
		strings.TrimSpace(one) + one, strings.TrimSpace(one) + "\ufeff" + one,
		strings.ReplaceAll(one+one, "\n", "\n  "), strings.ReplaceAll(one+one, "\n", " "),
	} {
		first, rest := pem.Decode(written.PEM([]byte(text)))
		if second, _ := pem.Decode(rest); first == nil || second == nil || len(first.Bytes) != 100 || len(second.Bytes) != 100 {
			t.Errorf("%q was read as %v and %v", text, first, second)
		}
	}
}
