package preload

import (
	"bytes"
	"net/url"
	"path"
	"strings"
)

// Reader returns the file at a decoded path without a leading slash, and whether there is one.
type Reader func(name string) (body []byte, ok bool)

// maxSpecifier bounds the length of an import specifier, in bytes.
const maxSpecifier = 300

// imports lists the local .js files that a module imports by a literal specifier. It searches
// rather than parses, so it also finds imports in comments: the cost is one unused hint.
func imports(source []byte) (static, dynamic []string) {
	const space = " \t\r\n"
	for end := 0; ; {
		i := bytes.Index(source[end:], []byte(".js"))
		if end += i + len(".js"); i < 0 || end == len(source) {
			return static, dynamic
		}
		quote := source[end]
		if quote != '"' && quote != '\'' && quote != '`' {
			continue
		}
		from := max(0, end-maxSpecifier)
		open := bytes.LastIndexByte(source[from:end], quote)
		if open < 0 {
			continue
		}
		specifier := string(source[from+open+1 : end])
		if !isLocal(specifier) {
			continue
		}
		before, call := bytes.CutSuffix(bytes.TrimRight(source[:from+open], space), []byte("("))
		switch keyword := bytes.HasSuffix(before, []byte("import")); {
		case keyword && call:
			dynamic = append(dynamic, specifier)
		case keyword, !call && bytes.HasSuffix(before, []byte("from")):
			static = append(static, specifier)
		}
	}
}

// isLocal reports whether a specifier is a path on the importing module's own host.
func isLocal(specifier string) bool {
	rest := strings.TrimPrefix(strings.TrimPrefix(specifier, "."), ".")
	return strings.HasPrefix(rest, "/") && !strings.HasPrefix(rest, "//") && !strings.ContainsAny(rest, "\\\t\r\n")
}

// resolve returns the address that a specifier in the file at from refers to. An address is
// relative to the page unless it starts with a slash.
func resolve(from, specifier string) string {
	if strings.HasPrefix(specifier, "/") {
		return path.Clean(specifier)
	}
	return path.Join(path.Dir(from), specifier)
}

// at reads the file at an address.
func (read Reader) at(address string) ([]byte, bool) {
	name, err := url.PathUnescape(strings.TrimPrefix(address, "/"))
	if err != nil {
		return nil, false
	}
	return read(name)
}

// maxModules bounds one walk, because node packs are untrusted.
const maxModules = 1000

// walk calls visit once for each of the roots and everything they import statically, breadth
// first. It skips files that don't exist or are in known.
func (read Reader) walk(roots []string, known map[string]bool, visit func(address string, body []byte, dynamic []string)) {
	seen := map[string]bool{}
	for queue := append([]string(nil), roots...); len(queue) > 0 && len(seen) < maxModules; queue = queue[1:] {
		address := queue[0]
		if seen[address] || known[address] {
			continue
		}
		body, ok := read.at(address)
		if !ok {
			continue
		}
		seen[address] = true
		static, dynamic := imports(body)
		for _, specifier := range static {
			queue = append(queue, resolve(address, specifier))
		}
		visit(address, body, dynamic)
	}
}
