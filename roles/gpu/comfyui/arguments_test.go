package comfyui

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestOptionalArgIsPassedOnlyIfComfyUIAcceptsIt(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.Mkdir(filepath.Join(dir, "comfy"), 0o700), os.WriteFile(filepath.Join(dir, "comfy", "cli_args.py"), []byte(`"--disable-dynamic-vram"`), 0o600)); err != nil {
		t.Fatal(err)
	}
	for flag, accepted := range map[string]bool{"--disable-dynamic-vram": true, "--disable-comfy-compiler": false, "": false} {
		p := &Process{cfg: Config{Dir: dir, Args: []string{"--enable-dynamic-vram"}, OptionalArg: func() string { return flag }}}
		args := p.command(layout{user: "/user"}).Args
		if flag != "" && slices.Contains(args, flag) != accepted || slices.Contains(args, "--enable-dynamic-vram") == accepted || (p.State().OptionalArg != "") != accepted {
			t.Errorf("with %q: got %q and the state %+v", flag, args, p.State())
		}
	}
}
