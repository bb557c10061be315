package comfyui

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCacheArguments(t *testing.T) {
	const gib, current = 1 << 30, "cache_ram_inactive = args.cache_ram[1]"
	for _, c := range []struct {
		name, main, admin string
		memory, limit     int64
		want              string
	}{
		{"small machine", current, "", 16 * gib, 0, "--cache-ram 2.0 4.0"},
		{"large machine", current, "--lowvram", 200 * gib, 0, "--cache-ram 10.0 20.0"},
		{"container", current, "", 200 * gib, 50 * gib, "--cache-ram 10.0 170.0"},
		{"the administrator chose a cache", current, "--cache-lru=5", 16 * gib, 0, ""},
		{"a version that takes one value", "args.cache_ram > 0", "", 16 * gib, 0, ""},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "main.py"), []byte(c.main), 0o600); err != nil {
			t.Fatal(err)
		}
		p := &Process{cfg: Config{Dir: dir, Args: strings.Fields(c.admin), Workspaces: &Workspaces{Memory: c.memory, MemoryLimit: c.limit}}}
		if got := strings.Join(p.cacheArguments(), " "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
