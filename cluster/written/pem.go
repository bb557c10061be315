package written

import "regexp"

var (
	pemBoundary = regexp.MustCompile(`-----(?:BEGIN|END) [A-Z0-9 ]+-----`)
	pemPadding  = regexp.MustCompile(`[\s\x{a0}\x{feff}]*\n[\s\x{a0}\x{feff}]*`)
)

// PEM returns certificates or keys in the layout that encoding/pem requires. It repairs files
// that were joined without a newline, and text that was indented when it was pasted.
func PEM(raw []byte) []byte {
	text, err := Text(raw)
	if err != nil {
		return raw
	}
	return []byte(pemPadding.ReplaceAllString(pemBoundary.ReplaceAllString(text, "\n$0\n"), "\n"))
}
