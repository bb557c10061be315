package software

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

func writeJournal(t *testing.T, k *Keeper, name, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(k.cfg.StateDir, 0o700), os.WriteFile(filepath.Join(k.cfg.StateDir, name), []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

func TestSetupFollowsTheScriptFromAFailedMountToThePackages(t *testing.T) {
	k := newKeeper(t, "latest", &fakeReleases{}, nil)
	for _, step := range []struct {
		journal string
		phase   operations.Phase
		failure []string
	}{
		{"nfs-common\n", operations.Packages, nil},
		{"nfs-common\n== share\nno route\n== failed\n", operations.Share, []string{"no route"}},
		{"== share\n== packages\n", operations.Packages, nil},
		{"== share\n== packages\nno git\n== failed\n", operations.Packages, []string{"no git"}},
	} {
		writeJournal(t, k, Journal, step.journal)
		prepared := k.prepared()
		if got := k.report.Tasks[operations.SetUp]; prepared || got.Phase != step.phase || !slices.Equal(got.Lines, step.failure) {
			t.Errorf("%q: got %+v, prepared %v", step.journal, got, prepared)
		}
	}
}

func TestOnlyNodePacksWaitForTheMediaPackages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newKeeper(t, "1.0.0", &fakeReleases{}, &operations.Orders{})
		if err := AwaitMediaPackages(t.Context(), k.cfg.StateDir); err != nil {
			t.Errorf("with an earlier release's script: %v", err)
		}
		writeJournal(t, k, Journal, "== done\n")
		writeJournal(t, k, mediaJournal, "")
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if _, err := k.SetUp(ctx); err != nil {
			t.Fatalf("ComfyUI was not installed: %v", err)
		}

		ended := make(chan error, 1)
		go func() { ended <- k.runEnvironment(ctx, nil, install.Base{}, operations.Environment{}, k.tell("packs")) }()
		time.Sleep(time.Minute)
		synctest.Wait()
		if got := k.report.Tasks["packs"].Phase; len(ended) > 0 || got != operations.Packages {
			t.Fatalf("the environment is not waiting for the packages: its phase is %q", got)
		}
		writeJournal(t, k, mediaJournal, "no ffmpeg\n== failed\n")
		if err := <-ended; err == nil || err.Error() != "no ffmpeg\n" {
			t.Errorf("after a failed attempt: %v", err)
		}
		writeJournal(t, k, mediaJournal, "== done\n")
		if err := k.awaitPackDependencies(ctx, k.tell("packs")); err != nil {
			t.Error(err)
		}
	})
}
