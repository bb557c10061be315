package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// A comfyUI is a git tag of ComfyUI, and the minor version of the Python that runs it.
type comfyUI struct{ tag, python string }

func (c comfyUI) String() string { return "ComfyUI " + c.tag + " on Python " + c.python }

var testedConstants = regexp.MustCompile(`(?s)const Tested = "(.+?)".*const testedPython = "(.+?)"`)

// testedComfyUI returns what workshops install as the tested version. It reads the installer's source,
// because importing it would make this program wait for much of the agent to compile.
func testedComfyUI(root string) (comfyUI, error) {
	source, err := os.ReadFile(filepath.Join(root, "roles/gpu/install/install.go"))
	match := testedConstants.FindStringSubmatch(string(source))
	if match == nil {
		return comfyUI{}, errors.Join(errors.New("could not read the tested ComfyUI version"), err)
	}
	return comfyUI{"v" + match[1], match[2]}, nil
}

// describeComfyUI names the ComfyUI in dir, and says whether it is the tested one.
func describeComfyUI(dir string, tested comfyUI) string {
	version := func(name string, args ...string) string {
		text, err := output(name, args...)
		if err != nil {
			return "(unknown)"
		}
		return strings.TrimSpace(text)
	}
	found := comfyUI{
		version("git", "--git-dir", filepath.Join(dir, ".git"), "describe", "--tags", "--always"),
		version(filepath.Join(dir, ".venv/bin/python"), "-c", "import sys; print(*sys.version_info[:2], sep='.')"),
	}
	if found != tested {
		return fmt.Sprintf("NOT THE TESTED VERSION: COMFYUI_DIR has %s, but workshops install %s.", found, tested)
	}
	return fmt.Sprintf("COMFYUI_DIR has the tested version, %s.", tested)
}
