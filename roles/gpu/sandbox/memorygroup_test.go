package sandbox

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

func fakeGroup(t *testing.T, controllers, procs string) string {
	t.Helper()
	root := t.TempDir()
	for name, content := range map[string]string{"cgroup.controllers": controllers, "cgroup.procs": procs} {
		if err := writeControl(root, name, content); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestMemoryGroupLimitsProgramsAndProtectsTheAgent(t *testing.T) {
	self := strconv.Itoa(os.Getpid())
	root := fakeGroup(t, "cpu memory pids", self)
	// The second start is that of an agent that is already in its own group.
	for _, from := range []string{root, filepath.Join(root, agentGroup)} {
		g, err := newMemoryGroup(from, 8000, 500)
		if err != nil || g.Dir != filepath.Join(root, "comfyui") {
			t.Fatalf("got %+v, %v", g, err)
		}
		for name, want := range map[string]string{
			"cgroup.subtree_control": "+memory", "comfyui/memory.max": "8000", "comfyui/memory.swap.max": "0",
			"comfyume-agent/memory.min": "500", "comfyume-agent/cgroup.procs": self,
		} {
			if got := strings.Join(readWords(root, name), " "); got != want {
				t.Errorf("%s = %q, want %q", name, got, want)
			}
		}
		if err := g.Close(); err != nil || readWords(root, "cgroup.subtree_control")[0] != "-memory" {
			t.Errorf("the controller was not released: %v", err)
		}
	}
}

func TestMemoryGroupLeavesOtherCgroupsAlone(t *testing.T) {
	self := strconv.Itoa(os.Getpid())
	for want, root := range map[string]string{
		"no memory controller": fakeGroup(t, "cpu pids", self),
		"other programs":       fakeGroup(t, "memory", self+"\n"+strconv.Itoa(os.Getppid())),
	} {
		if _, err := newMemoryGroup(root, 8000, 500); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		if entries, err := os.ReadDir(root); err != nil || len(entries) != 2 {
			t.Errorf("%s: the group was changed: %v, %v", want, entries, err)
		}
	}
}
