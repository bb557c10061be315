package install

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
)

func TestReadRequirements(t *testing.T) {
	const pyproject = "[project]\ndependencies = [\n  'rich[jupyter]>=13', # a comment\n  \"mss\",\n]\n[build-system]\nrequires = ['setuptools']\n"
	for want, files := range map[string]map[string]string{
		"{[]  false}":                                     {"pyproject.toml": "not [ toml"},
		"{[a b] requirements.txt false}":                  {"requirements.txt": "\xff\xfea\x00\r\x00\n\x00b\x00"},
		"{[gguf] requirements.txt false}":                 {"requirements.txt": "gguf\n", "pyproject.toml": pyproject},
		"{[rich[jupyter]>=13 mss] pyproject.toml false}":  {"requirements.txt": "# none\n", "pyproject.toml": pyproject},
		"{[] pyproject.toml true}":                        {"pyproject.toml": "[project]\ndependencies = ['a @ https://example.net/a.whl']"},
		"{[a b c] requirements.txt false}":                {"requirements.txt": "-r req/base.txt\r\nc", "req/base.txt": "a\n-r more.txt", "req/more.txt": "b\n-r base.txt"},
		"{[a] requirements.txt true}":                     {"requirements.txt": "-r ../other/requirements.txt\na", "../other/requirements.txt": "b"},
		"{[kornia scipy] requirements-no-cupy.txt false}": {"install.py": `open(here / "requirements-no-cupy.txt")`, "requirements-no-cupy.txt": "kornia\nscipy", "requirements-with-cupy.txt": "cupy"},
	} {
		if got := fmt.Sprint(ReadRequirements(func(name string) string { return files[name] })); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestReadRequirementsStaysInsideThePack(t *testing.T) {
	parts := []string{"-r ", "../", "/", "a", "requirements.txt", "\n", "\n", "'", "--index-url ", "b>=1"}
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 1))
		r := ReadRequirements(func(name string) string {
			if !filepath.IsLocal(name) {
				t.Fatalf("seed %d: read %q", seed, name)
			}
			var text strings.Builder
			for range random.IntN(12) {
				text.WriteString(parts[random.IntN(len(parts))])
			}
			return text.String()
		})
		for _, line := range r.Lines {
			if strings.HasPrefix(line, "-") || strings.ContainsAny(line, "/\n") {
				t.Fatalf("seed %d: requirement %q", seed, line)
			}
		}
	}
}

func TestOneHeadlessOpenCVIsInstalled(t *testing.T) {
	for _, c := range []struct {
		apply    func([]string) []string
		in, want string
	}{
		{renameOpenCV, "opencv-python OpenCV_Python_Headless>=4.7 opencv-python-stubs", "opencv-python-headless opencv-python-headless>=4.7 opencv-python-stubs"},
		{renameOpenCV, "opencv-python<4.9 opencv-contrib-python", "opencv-contrib-python-headless<4.9 opencv-contrib-python-headless"},
		{mergeOpenCV, "mss==1 opencv-python==4.14.0.94 opencv-python-headless==4.9.0.80", "mss==1 opencv-python-headless==4.9.0.80"},
		{mergeOpenCV, "opencv-contrib-python==4.14.0.94 opencv-python==4.14.0.94", "opencv-contrib-python-headless==4.14.0.94"},
		{mergeOpenCV, "mss==1", "mss==1"},
	} {
		if got := strings.Join(c.apply(strings.Fields(c.in)), " "); got != c.want {
			t.Errorf("%s: got %s, want %s", c.in, got, c.want)
		}
	}
}
