package invite

import (
	"io"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
)

func TestReplacedBinariesAreServedUntilTheyExpire(t *testing.T) {
	state, installed := t.TempDir(), filepath.Join(t.TempDir(), "comfyume-agent")
	b := &Binaries{archive: archiveDir(state)}
	write := func(path, content string) (sum string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return weightstest.Sum([]byte(content))
	}
	served := func(sum string) bool {
		t.Helper()
		f, err := b.Open(sum)
		if cluster.CodeOf(err) == cluster.NotFound {
			return false
		}
		if err != nil {
			t.Fatal(err)
		}
		if raw, err := io.ReadAll(f); err != nil || f.Close() != nil || weightstest.Sum(raw) != sum {
			t.Errorf("the binary has another digest: %v", err)
		}
		return true
	}
	var old []string
	for machine, path := range pathsBeside(installed) {
		old = append(old, write(path, "old build for "+machine+" on "+runtime.GOOS))
	}
	if err := ArchiveInstalled(state, installed); err != nil {
		t.Fatal(err)
	}
	next := write(installed, "new build")
	if err := archiveBinary(b.archive, installed, weightstest.Sum(nil), time.Now()); err == nil || served(weightstest.Sum(nil)) {
		t.Error("a binary was archived under the wrong digest")
	}
	write(filepath.Join(state, "signing-key"), "secret")
	if served("../signing-key") {
		t.Error("a file outside the archive was served")
	}
	for _, age := range []time.Duration{archiveFor - time.Hour, archiveFor + time.Hour} {
		if err := archiveBinary(b.archive, installed, next, time.Now().Add(age)); err != nil {
			t.Fatal(err)
		}
		if want := age < archiveFor; served(old[0]) != want || served(old[1]) != want || !served(next) {
			t.Errorf("after %s, want the old binaries served: %v", age, want)
		}
	}
}
