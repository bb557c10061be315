//go:build compat

package compat

import (
	"cmp"
	"go/ast"
	"go/types"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// TestSettings supplies every setting of a release by environment key, by _FILE key and by flag,
// and checks that today's build reads the same values from them.
func TestSettings(t *testing.T) {
	forEachRelease(t, func(t *testing.T, r *release) {
		dir, old := t.TempDir(), need(t, r.binary)
		must(t, os.WriteFile(filepath.Join(dir, "file"), nil, 0o600))
		must(t, os.WriteFile(filepath.Join(dir, "secret"), []byte("secret"), 0o600))
		show := func(binary string, env, flags []string) map[string]any {
			got := execute(t, binary, dir, env, append([]string{"config", "show", "--json"}, flags...)...)
			if got.code != 0 {
				t.Fatalf("%s config show exited with %d: %s", binary, got.code, got.stderr)
			}
			byName := map[string]any{}
			for _, row := range list(field(got.json(), "settings")) {
				byName[text(row, "name")] = row
			}
			return byName
		}
		defaults, settings := show(old, nil, []string{"--state-dir=state"}), declaredSettings(need(t, r.source))
		if len(settings) != len(defaults) {
			t.Fatalf("found %d settings in the source, but config show lists %d", len(settings), len(defaults))
		}

		var env, secretFiles, flags []string
		for _, s := range settings {
			value := sampleValues[s.shape]
			if s.enumerated {
				value = text(defaults[s.name], "value")
			}
			env = append(env, s.key+"="+value)
			if s.secret {
				secretFiles = append(secretFiles, s.key+"_FILE=secret")
			} else {
				flags = append(flags, "--"+s.name+"="+value)
			}
		}
		for _, given := range []struct{ env, flags []string }{{env, nil}, {secretFiles, flags}} {
			want, got := show(old, given.env, given.flags), show(e2e.Binary(t), given.env, given.flags)
			for _, s := range settings {
				if text(want[s.name], "origin") == "default" {
					t.Errorf("the release ignored the sample value of %s", s.name)
				}
				now := got[cmp.Or(renamedSettings[s.name], s.name)]
				for _, key := range []string{"value", "origin"} {
					if text(now, key) != text(want[s.name], key) {
						r.report(t, "setting %s (%s) has %s %q, was %q", s.name, s.key, key, text(now, key), text(want[s.name], key))
					}
				}
			}
		}
	})
}

// sampleValues has a valid value for each shape of setting. They are only displayed, never used.
var sampleValues = map[string]string{
	"Text": "sample", "Path": "file", "Switch": "true", "Number": "3", "Duration": "7m", "Size": "5MiB", "List": "gpu",
}

type setting struct {
	name, key, shape   string
	secret, enumerated bool
}

// declaredSettings reads a release's settings table. Its help omits the secrets.
func declaredSettings(s source) (settings []setting) {
	visit(s, func(_ string, row *ast.CompositeLit) {
		fields := map[string]ast.Expr{}
		for _, element := range row.Elts {
			if pair, ok := element.(*ast.KeyValueExpr); ok {
				fields[types.ExprString(pair.Key)] = pair.Value
			}
		}
		name := stringLiteral(fields["Name"])
		if name == "" || fields["Shape"] == nil || fields["Group"] == nil {
			return
		}
		settings = append(settings, setting{
			name:       name,
			key:        cmp.Or(stringLiteral(fields["Env"]), "COMFYUME_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))),
			shape:      types.ExprString(fields["Shape"]),
			secret:     fields["Secret"] != nil,
			enumerated: fields["Words"] != nil,
		})
	})
	return settings
}
