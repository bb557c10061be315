package downloads

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// PythonPackages returns a folder in which exactly the pins (name==version) are installed for python3.
func PythonPackages(pins ...string) (string, error) {
	version, err := exec.Command("python3", "--version").Output()
	if err != nil {
		return "", err
	}
	return Cached(fmt.Sprint(string(version), pins), func(dir string) error {
		return pip("install", append([]string{"--target", dir}, pins...)...)
	})
}

// PythonIndex returns a folder with the wheels of the pins, in one subfolder for each project. Served
// with directory listings, it is a package index (PEP 503).
func PythonIndex(pins ...string) (string, error) {
	return Cached(fmt.Sprint("index", pins), func(dir string) error {
		for _, pin := range pins { // pip refuses two versions of a project in one call
			project, _, _ := strings.Cut(pin, "==")
			if err := pip("download", "--dest", filepath.Join(dir, project), pin); err != nil {
				return err
			}
		}
		return nil
	})
}

// UVVersion returns the version of uv that the agent downloads. The caller's package must be
// directly below deploy/test.
func UVVersion() (string, error) {
	const path = "../../../roles/gpu/install/tools.go"
	source, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	match := regexp.MustCompile(`uvVersion += "(.+)"`).FindSubmatch(source)
	if match == nil {
		return "", fmt.Errorf("%s no longer defines uvVersion", path)
	}
	return string(match[1]), nil
}

func pip(command string, args ...string) error {
	common := []string{"-m", "pip", command, "--quiet", "--disable-pip-version-check", "--no-deps", "--only-binary=:all:"}
	if out, err := exec.Command("python3", append(common, args...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("pip %s %s: %w\n%s", command, args, err, out)
	}
	return nil
}
