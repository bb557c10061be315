package ui

import "testing"

// The formatter wraps long imports, and those modules must be preloaded too.
func TestWrappedImportsAreFound(t *testing.T) {
	found := imported.FindAllStringSubmatch("import { a } from \"./a.js\";\nimport {\n  b,\n} from \"./b.js\";\n", -1)
	if len(found) != 2 || found[1][1] != "./b.js" {
		t.Errorf("found %q", found)
	}
}
