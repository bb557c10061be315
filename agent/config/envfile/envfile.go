// Package envfile reads and writes files of KEY=value lines, as people and Docker have them.
// It promises that a value is read as it was written, and that no error quotes a line, which
// may hold a password.
package envfile

import (
	"errors"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/written"
	"github.com/joho/godotenv"
)

// Read reads a file of KEY=value lines. In other values $NAME is another key's value; in
// secrets only ${NAME} is, and any other $ belongs to the password: those of the old
// installation have them.
func Read(path string, secret func(key string) bool) (map[string]string, error) {
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, cluster.Errorf(cluster.Invalid, "the env file %s does not exist: check the path", path)
	}
	if err != nil {
		return nil, cluster.Errorf(cluster.Invalid, "the env file %s cannot be read: %v", path, err)
	}
	return Parse(raw, path, secret)
}

// Parse is like Read for a file's contents. The path is only used in errors.
func Parse(raw []byte, path string, secret func(key string) bool) (map[string]string, error) {
	decoded, err := written.Decode(raw)
	if err != nil {
		return nil, unreadable(path, err)
	}
	file, err := parse(decoded.Text, path, secret)
	if err != nil {
		return nil, err
	}
	lines := strings.Split(decoded.Text, "\n")
	for _, n := range decoded.Guessed { // nobody would see that a password was misread
		key := assignment.FindStringSubmatch(lines[n-1])
		if key != nil && secret(key[1]) && strings.ContainsFunc(file[key[1]], func(r rune) bool { return r > unicode.MaxASCII }) {
			return nil, unreadable(path, written.NotUTF8(n))
		}
	}
	return file, nil
}

// assignment captures the key that a line sets.
var assignment = regexp.MustCompile(`^\s*(?:export\s+)?([\w.]+)\s*[=:]`)

func unreadable(path string, err error) error {
	return cluster.Errorf(cluster.Invalid, "the env file %s cannot be read: %s", path, cluster.MessageOf(err))
}

func parse(text, path string, secret func(key string) bool) (map[string]string, error) {
	text = lastQuote.ReplaceAllString(text, `\"$${COMFYUME_NOTHING}"$1`)
	file, err := godotenv.Unmarshal(text)
	literal, errLiteral := godotenv.Unmarshal(maskDollars(text))
	if err != nil || errLiteral != nil {
		// The parser's own message quotes the line, which may hold a password.
		return nil, cluster.Errorf(cluster.Invalid, "the env file %s has a syntax error on line %d: expected KEY=value", path, damagedLine(text))
	}
	for k, v := range literal {
		if secret(k) {
			file[k] = strings.ReplaceAll(v, maskedDollar, "$")
		}
	}
	return file, nil
}

// Unquoted is a value without the quotes that it had in a file: docker run --env-file hands
// them on. Quotes that are not around all of it belong to it.
func Unquoted(value string) string {
	if len(value) < 2 || value[0] != value[len(value)-1] || value[0] != '"' && value[0] != '\'' {
		return value
	}
	inner := value[1 : len(value)-1]
	if value[0] == '"' {
		inner = strings.NewReplacer(`\\`, "", `\"`, "").Replace(inner)
	}
	if strings.ContainsRune(inner, rune(value[0])) || strings.HasSuffix(inner, `\`) {
		return value
	}
	line, err := parse("X="+value, "", func(string) bool { return true })
	if err != nil {
		return value
	}
	return line["X"]
}

// lastQuote is a quote that belongs to the value and stands before the one that ends it: the
// parser would take both for its own.
var lastQuote = regexp.MustCompile(`(?m)\\""([ \t]*(?:#.*)?)$`)

// damagedLine is the line behind the longest beginning of text that can be read.
func damagedLine(text string) int {
	lines := slices.Collect(strings.Lines(text))
	for n := min(len(lines), 1000); n > 0; n-- { // nobody's file is longer
		if _, err := godotenv.Unmarshal(strings.Join(lines[:n], "")); err == nil {
			return n + 1
		}
	}
	return 1
}

// maskDollars puts maskedDollar for every $ that neither is escaped nor begins
// ${NAME}.
func maskDollars(text string) string {
	var out strings.Builder
	for i := range len(text) {
		if text[i] == '$' && (i == 0 || text[i-1] != '\\') && !strings.HasPrefix(text[i+1:], "{") {
			out.WriteString(maskedDollar)
			continue
		}
		out.WriteByte(text[i])
	}
	return out.String()
}

const maskedDollar = "\ue000"

// Quoted is a value as it stands in a file of KEY=value lines. Between single
// quotes nothing has a meaning; what cannot stand there is escaped, and a quote at its
// end, which the parser would take for its own, is followed by nothing. It must not
// end with a backslash.
func Quoted(text string) string {
	if !strings.ContainsAny(text, "'\n\r") {
		return "'" + text + "'"
	}
	escaped := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "$", `\$`, "\n", `\n`, "\r", `\r`).Replace(text)
	if strings.HasSuffix(text, `"`) {
		escaped += "${COMFYUME_NOTHING}"
	}
	return `"` + escaped + `"`
}
