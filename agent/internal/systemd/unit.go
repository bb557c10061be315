package systemd

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
)

// ErrNotInstalled means that the machine has no comfyume service.
var ErrNotInstalled = errors.New("the comfyume service is not installed on this machine")

// defaultStateDir is the state folder of a unit that names none.
const defaultStateDir = "/var/lib/comfyume"

// Unit is the installed service, with its drop-ins applied.
type Unit struct {
	Text             string            // the unit file alone, without drop-ins
	Binary           string            // the program that it starts
	Args             []string          // the program's flags, without the word "run"
	Flags            map[string]string // Args by name, as config.Load takes them
	User             string            // "root" if the unit names none
	MemoryMax        string            // as written, such as 2048M or infinity; "" if not set
	Environment      []string          // KEY=value
	EnvironmentFiles []string          // may not exist
	// Override is the drop-in that replaces the command line, so that rewriting the unit file has no
	// effect on it. "" if there is none.
	Override string
}

// Installed reads the service's unit and drop-ins, or returns ErrNotInstalled. It needs no
// privileges and runs no program.
func (m Manager) Installed() (*Unit, error) {
	raw, err := os.ReadFile(m.Path(UnitPath))
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(raw) == 0 {
		return nil, ErrNotInstalled
	}
	if err != nil {
		return nil, err
	}
	u := ParseUnit(string(raw))
	dropIns, err := filepath.Glob(m.Path(UnitPath) + ".d/*.conf")
	if err != nil {
		return nil, err
	}
	for _, path := range dropIns {
		raw, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		if u.apply(string(raw)) {
			u.Override = path
		}
	}
	if u.Binary == "" {
		return nil, fmt.Errorf("%s has no ExecStart line", UnitPath)
	}
	return u, nil
}

// ParseUnit reads the text of one unit file.
func ParseUnit(text string) *Unit {
	u := &Unit{Text: text, User: "root", Flags: map[string]string{}}
	u.apply(text)
	return u
}

// apply adds a file's settings, and reports whether they include the command line.
func (u *Unit) apply(text string) (setsCommand bool) {
	for _, d := range Directives(text) {
		switch d.Key {
		case "ExecStart":
			setsCommand = true
			u.setCommand(Words(d.Value))
		case "User":
			u.User = cmp.Or(d.Value, "root")
		case "MemoryMax":
			u.MemoryMax = d.Value
		case "Environment":
			if d.Value == "" {
				u.Environment = nil
			}
			u.Environment = append(u.Environment, Words(strings.ReplaceAll(d.Value, "$", "$$"))...)
		case "EnvironmentFile":
			u.EnvironmentFiles = append(u.EnvironmentFiles, strings.TrimPrefix(d.Value, "-"))
			if d.Value == "" {
				u.EnvironmentFiles = nil
			}
		}
	}
	return setsCommand
}

func (u *Unit) setCommand(words []string) {
	u.Binary, u.Args = "", nil
	if len(words) > 0 {
		u.Binary, u.Args = words[0], words[1:]
	}
	if len(u.Args) > 0 && u.Args[0] == "run" {
		u.Args = u.Args[1:]
	}
	u.Flags = ParseFlags(u.Args)
}

// ParseFlags reads the agent's flags, including the forms that only hand-edited units have:
// "--name value", a switch without a value, and a repeated list.
func ParseFlags(args []string) map[string]string {
	flags, settings := map[string]string{}, config.Settings()
	for i := 0; i < len(args); i++ {
		flag, isFlag := strings.CutPrefix(args[i], "--")
		if !isFlag {
			continue
		}
		name, value, hasValue := strings.Cut(flag, "=")
		var shape config.Shape
		if at := slices.IndexFunc(settings, func(s config.Setting) bool { return s.Name == name || s.Was == name }); at >= 0 {
			name, shape = settings[at].Name, settings[at].Shape
		}
		switch {
		case hasValue:
		case shape == config.Switch || i+1 == len(args) || strings.HasPrefix(args[i+1], "--"):
			value = "true"
		default:
			i++
			value = args[i]
		}
		if shape == config.List && flags[name] != "" {
			value = flags[name] + "," + value
		}
		flags[name] = value
	}
	return flags
}

// StateDir returns the service's state folder.
func (u *Unit) StateDir() string { return cmp.Or(u.Flags["state-dir"], defaultStateDir) }

// Environ returns the variables that systemd gives the service, including its secrets. Only root
// can read them: for others the error is fs.ErrPermission.
func (m Manager) Environ(u *Unit) ([]string, error) {
	environ := slices.Clone(u.Environment)
	for _, path := range u.EnvironmentFiles {
		raw, err := os.ReadFile(m.Path(path))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, v := range Variables(string(raw)) {
			environ = append(environ, v.Key+"="+v.Value)
		}
	}
	return environ, nil
}

// Settings returns the settings with which the service starts.
func (m Manager) Settings(u *Unit) (*config.Values, error) {
	environ, err := m.Environ(u)
	if err != nil {
		return nil, err
	}
	return config.LoadService(u.Flags, environ)
}
