package sandbox

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// group is a control group for one program, below the one that this process is
// in: nothing leaves it that has not our rights, and the kernel ends all of it at
// once. It needs version 2 (also beside version 1) and a parent that is ours: root's
// own, or one that systemd delegated. nil is none; then the rest has to do.
type group struct {
	dir string
	our string // the parent
}

// groupOf is the group of the program with this home, whether there is one yet or not.
func groupOf(home string) *group {
	our := ownGroup()
	if our == "" {
		return nil
	}
	sum := sha256.Sum256([]byte(home))
	return &group{dir: filepath.Join(our, "comfyui-"+hex.EncodeToString(sum[:6])), our: our}
}

// newGroup makes it, inside parent unless that is "".
func newGroup(home, parent string) *group {
	g := groupOf(home)
	if g == nil || join(g.our) != nil { // we could go in, and never out
		return nil
	}
	if parent != "" {
		g.dir = filepath.Join(parent, filepath.Base(g.dir))
	}
	switch err := os.Mkdir(g.dir, 0o755); {
	case errors.Is(err, fs.ErrExist):
		g.empty() // an earlier one's
	case err != nil:
		return nil
	}
	return g
}

// ownGroup is the folder of this process's group, "" if it has none of version 2.
func ownGroup() string {
	groups, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return ""
	}
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return ""
	}
	own := ""
	for line := range strings.Lines(string(groups)) {
		if path, ok := strings.CutPrefix(strings.TrimSpace(line), "0::"); ok {
			own = path
		}
	}
	for line := range strings.Lines(string(mounts)) {
		// 42 32 0:39 ROOT PLACE rw,relatime - cgroup2 ... (proc_pid_mountinfo(5))
		f := strings.Fields(line)
		if own == "" || len(f) < 5 || !strings.Contains(line, " - cgroup2 ") {
			continue
		}
		if rest, ok := strings.CutPrefix(own, strings.TrimSuffix(f[3], "/")); ok {
			return filepath.Join(f[4], rest)
		}
	}
	return ""
}

// join moves this process into a group.
func join(dir string) error {
	return os.WriteFile(filepath.Join(dir, "cgroup.procs"), []byte("0"), 0)
}

// enter moves this process in, so that what it starts begins there.
func (g *group) enter() (leave func()) {
	if g == nil || join(g.dir) != nil {
		return func() {}
	}
	return func() { _ = join(g.our) } // it was allowed before
}

// kill ends all at once. An older kernel cannot: see members.
func (g *group) kill() {
	if g != nil {
		_ = os.WriteFile(filepath.Join(g.dir, "cgroup.kill"), []byte("1"), 0)
	}
}

// empty ends all that is in it.
func (g *group) empty() {
	g.kill()
	end(g.members)
}

// members are the processes in it.
func (g *group) members() (out []int) {
	if g == nil {
		return nil
	}
	raw, err := os.ReadFile(filepath.Join(g.dir, "cgroup.procs"))
	if err != nil {
		return nil
	}
	for _, text := range strings.Fields(string(raw)) {
		if pid, err := strconv.Atoi(text); err == nil && pid > 1 && pid != os.Getpid() {
			out = append(out, pid)
		}
	}
	return out
}

func (g *group) remove() {
	if g != nil {
		_ = os.Remove(g.dir) // an empty one that stays is used again
	}
}
