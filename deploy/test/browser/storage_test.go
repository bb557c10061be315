//go:build browser

package browser_test

import (
	"bytes"
	"errors"
	"mime/multipart"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

// fullClass is a workshop on a small disk of its own.
type fullClass struct {
	*e2e.Agent
	t    *testing.T
	disk string
}

// The disk leaves more than the log's reserve of 64 MiB at 91%.
const (
	smallDiskSize = "800m"
	footageBytes  = 180 << 20
)

func startFullClass(t *testing.T, o e2e.Options) *fullClass {
	t.Helper()
	browser.Require(t)
	disk := t.TempDir()
	if exec.CommandContext(t.Context(), "mount", "-t", "tmpfs", "-o", "size="+smallDiskSize, "none", disk).Run() != nil {
		t.Skip("mounting a small disk needs root")
	}
	t.Cleanup(func() { _ = exec.Command("umount", "-l", disk).Run() }) // The test's context has ended
	state := filepath.Join(disk, "state")
	if err := os.Mkdir(state, 0o700); err != nil {
		t.Fatal(err)
	}
	o.StateDir, o.SharedFrontend = state, true
	return &fullClass{e2e.Start(t, o), t, disk}
}

// upload stores footage whose content depends on its name.
func (c *fullClass) upload(user, area, name string, size int) {
	c.t.Helper()
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	err := form.WriteField("type", area)
	file, ferr := form.CreateFormFile("image", name)
	if err = errors.Join(err, ferr); err == nil {
		_, err = file.Write(bytes.Repeat([]byte(name), size/len(name)))
	}
	if err := errors.Join(err, form.Close()); err != nil {
		c.t.Fatal(err)
	}
	if code, _, said, err := c.Client(user).Do("POST", "/upload/image", body.Bytes(), "Content-Type", form.FormDataContentType()); err != nil || code != 200 {
		c.t.Fatalf("uploading %s: %d %s %v", name, code, said, err)
	}
}

// fillTo adds other data until the disk is so full. At 100% no block is left.
func (c *fullClass) fillTo(percent int) {
	c.t.Helper()
	f, err := os.OpenFile(filepath.Join(c.disk, "other data"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	for chunk := make([]byte, 1<<20); ; {
		free, total, err := blob.Space(c.disk)
		if err == nil && percent < 100 && blob.Percent(free, total) >= percent {
			return
		}
		if err == nil {
			_, err = f.Write(chunk)
		}
		if errors.Is(err, syscall.ENOSPC) {
			return
		} else if err != nil {
			c.t.Fatal(err)
		}
	}
}

func (c *fullClass) submit() (code int, said string) {
	c.t.Helper()
	code, _, raw, err := c.Client("user002").Do("POST", "/prompt", map[string]any{"prompt": e2e.Inverted(0x123456, 32, "after")})
	if err != nil {
		c.t.Fatal(err)
	}
	return code, string(raw)
}

// openStorage checks that the class has stopped, and follows the banner to the Storage page.
func (c *fullClass) openStorage() *browser.Page {
	c.t.Helper()
	if code, said := c.submit(); code != 507 {
		c.t.Fatalf("a job on the full disk: %d %s", code, said)
	}
	board := instructor(c.t, c.Agent)
	board.Screen(1440, 1000, false)
	waitForBanner(c.t, board, "Stopped: disk full")
	press(board, "Free up space")
	board.WaitText("System and other files")
	return board
}

// runsAgain waits for the banner, and has a job finish.
func (c *fullClass) runsAgain(board *browser.Page) {
	c.t.Helper()
	e2e.Until(c.t, 3*time.Minute, "the class is running", func() bool { return board.Read(`document.querySelector("#bar h1").textContent`) == "Running" })
	e2e.Until(c.t, 2*time.Minute, "a job is accepted", func() bool { code, _ := c.submit(); return code == 200 })
	e2e.Until(c.t, 2*time.Minute, "the job's result can be downloaded", func() bool {
		code, _, picture, err := c.Client("user002").Do("GET", "/view?filename=after_00001_.png&type=output", nil)
		return err == nil && code == 200 && e2e.Near(picture, e2e.Invert(0x123456), 32, 1) == nil
	})
	if code, _, kept, err := c.Client("user001").Do("GET", "/view?filename=keep.mov&type=input", nil); err != nil || code != 200 || !bytes.HasPrefix(kept, []byte("keep.mov")) {
		c.t.Errorf("the file that wasn't deleted: %d, %v", code, err)
	}
}

// deleteLargest deletes user001's largest file on the Storage page.
func deleteLargest(t *testing.T, board *browser.Page, screenshot string) {
	t.Helper()
	chooseFrom(board, "Actions for user001", "Largest files")
	board.WaitText("Upload (MOV)")
	if shown := board.Text(`document.body.innerText`); strings.Contains(shown, "interview") {
		t.Error("a file's name is shown without permission to view the workspace")
	}
	board.ClickOn("dialog[open] li:first-child input", 1)
	look(t, board, screenshot)
	press(board, "Delete selected")
	board.WaitText("This deletes 189 MB")
	confirm(t, board)
}

// The scenarios run one after another, because each disk takes its size in memory.
func TestInstructorRestartsAClassOnAFullDisk(t *testing.T) {
	t.Parallel()
	run := func(name string, scenario func(*testing.T, *fullClass)) {
		t.Run(name, func(t *testing.T) {
			c := startFullClass(t, e2e.Options{})
			c.upload("user001", "input", "keep.mov", 1<<20)
			scenario(t, c)
		})
	}
	run("86% with a deleted take", func(t *testing.T, c *fullClass) {
		c.upload("user001", "output", "draft.mp4", footageBytes)
		var list struct{ Takes []struct{ ID string } }
		c.Client("user001").JSON(t, "GET", "/workshop/takes", nil, &list)
		if len(list.Takes) != 1 {
			t.Fatalf("takes: %+v", list)
		}
		ids := map[string]any{"ids": []string{list.Takes[0].ID}}
		c.Client("user001").JSON(t, "POST", "/workshop/takes/remove", ids, nil)
		c.fillTo(86)
		board := c.openStorage()
		board.WaitText("1 deleted take (189 MB)")
		look(t, board, "storage")
		press(board, "Free space now")
		board.WaitText("This includes 1 deleted take")
		board.WaitText("frees about 189 MB")
		look(t, board, "storage-free")
		confirm(t, board)
		c.runsAgain(board)
		if code, _, _, err := c.Client("user001").Do("POST", "/workshop/takes/restore", ids); err != nil || code != 404 {
			t.Errorf("Undo after freeing space: %d, %v", code, err)
		}
		showPage(board, "activity")
		e2e.Until(t, time.Minute, "the activity log has it", func() bool {
			return strings.Contains(board.Read(`document.body.textContent`), "freed disk space, ending Undo for deleted takes (1 in total)")
		})

		c.fillTo(72) // the warning leads to the page too
		showPage(board, "class")
		pressMatching(board, "^Disk on")
		press(board, "Free up space")
		board.WaitText("System and other files")
	})
	run("91% on a phone", func(t *testing.T, c *fullClass) {
		c.upload("user001", "input", "interview.mov", footageBytes)
		c.fillTo(91)
		board := c.openStorage()
		board.Screen(390, 1500, true)
		look(t, board, "storage-phone")
		deleteLargest(t, board, "storage-files-phone")
		c.runsAgain(board)
	})
	run("100% after a restart", func(t *testing.T, c *fullClass) {
		c.upload("user001", "input", "interview.mov", footageBytes)
		c.fillTo(100)
		c.Kill()
		c.fillTo(100)
		c.Launch(t)
		c.Ready(t, 2*time.Minute)
		board := c.openStorage()
		look(t, board, "storage-full")
		deleteLargest(t, board, "storage-files")
		c.runsAgain(board)
	})
}

func TestStoragePageWarnsBeforeFilesMoveToTheBucket(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	bucket := s3test.Start(t)
	a := e2e.Start(t, e2e.Options{Env: bucket.Env(), Args: []string{"--backup-to=" + bucket.Spec, "--backup-every=1h"}})
	for _, command := range [][]string{{"backup", "init", "--kit=" + filepath.Join(t.TempDir(), "kit.env")}, {"backup", "run"}} {
		if out, err := exec.CommandContext(t.Context(), e2e.Binary(t), append(command, "--state-dir", a.StateDir)...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", command, err, out)
		}
	}
	board := instructor(t, a)
	showPage(board, "storage")
	press(board, "Turn on")
	board.WaitText("These files will then have only one copy, in the bucket.")
	look(t, board, "storage-bucket")
	confirm(t, board)
	board.WaitText("No files stored only in the bucket")
	press(board, "Turn off")
	confirm(t, board)
	board.WaitText("Requires a backup bucket")
	quiet(t, board)
}
