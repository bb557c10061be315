//go:build browser

package browser_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestPackReviewShowsWhatWillBeFetchedAndRun(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	dir := t.TempDir()
	lay(t, dir+"/noise/setup.py", nil)
	lay(t, dir+"/grain/__init__.py", nil)
	lay(t, dir+"/grain/install.py", nil)
	lay(t, dir+"/grain/requirements.txt", []byte("git+file://"+dir+"/noise\n"))
	lay(t, dir+"/grain/.gitmodules", []byte("[submodule \"a\"]\npath = vendor\nurl = ../noise\n"))
	out, err := exec.Command("sh", "-ec", `commit() { git add .; git -c user.name=a -c user.email=a@example.net commit -qma; }
		cd "$0/noise"; git init -q; commit; noise=$(git rev-parse HEAD)
		cd ../grain; git init -q; mkdir vendor; git update-index --add --cacheinfo 160000,$noise,vendor; commit; echo $noise`, dir).Output()
	if err != nil {
		t.Fatal(err)
	}
	source := "file://" + dir + "/noise, commit " + strings.TrimSpace(string(out))[:10]
	a := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: e2e.Hall(t), Name: "mello"})
	if out, err := exec.Command(e2e.Binary(t), "pack", "add", "file://"+dir+"/grain", "--state-dir", a.StateDir).CombinedOutput(); err != nil || !strings.Contains(string(out), "can see every job") {
		t.Fatalf("%v: %s", err, out)
	}

	board := instructor(t, a)
	showPage(board, "software")
	wait(board, `[aria-label="Review grain"]`)
	board.Text(`String(document.querySelector('[aria-label="Review grain"]').click())`)
	board.WaitText("Submodule vendor: " + source)
	board.WaitText("Requirement: " + source)
	board.WaitText("git+file://" + dir + "/noise")
	board.WaitText("builds its Git requirements from source")
	board.WaitText("build its libraries from source and run its install.py")
	look(t, board, "pack-sources")
}
