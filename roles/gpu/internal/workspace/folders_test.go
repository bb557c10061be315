package workspace_test

import (
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"
)

func TestOutputFoldersThatAPackNamesExist(t *testing.T) {
	m := started(t)
	for _, c := range []struct{ class, input, value, want string }{
		{"LoadPath", "output_path", "output/Shot1", "Shot1"},
		{"LoadPath", "output_path", "/proc/self/cwd/output/a/b.v2/", "a a/b.v2"},
		{"LoadPath", "output_dir", "./output/v1.2", "v1.2"},
		{"LoadPath", "output_path", "output/shot/take.mp4", "shot"},
		{"LoadPath", "output_path", "output/shot/f####", "shot"},
		{"LoadPath", "filename_prefix", "output/shot/take", "shot"},
		{"LoadPath", "output_path", "output/take.mp4", ""},
		{"LoadPath", "output_path", "output/../../shot", ""},
		{"LoadPath", "output_path", "shot", ""},
		{"LoadPath", "caption", "output/shot", ""},
		{"Encode", "output_path", "output/shot", ""},
	} {
		prompt := fmt.Sprintf(`{"1": {"class_type": %q, "inputs": {%q: %q}}}`, c.class, c.input, c.value)
		m.run("alice", prompt, nil, func() {
			var folders []string
			must(t, fs.WalkDir(os.DirFS(m.job("output")), ".", func(name string, _ fs.DirEntry, err error) error {
				folders = append(folders, name)
				return err
			}))
			if got := strings.Join(folders[1:], " "); got != c.want {
				t.Errorf("%s with %s=%q has the folders %q, want %q", c.class, c.input, c.value, got, c.want)
			}
		})
	}
}
