//go:build e2e

package e2e_test

import (
	"archive/zip"
	"bytes"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// takeAllSpace appends to a file until its disk has no free block.
func takeAllSpace(t *testing.T, path string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	for chunk := make([]byte, 1<<20); err == nil; {
		_, err = f.Write(chunk)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
}

func TestAgentStartsOnAFullDisk(t *testing.T) {
	t.Parallel()
	disk := smallDisk(t)
	shell(t, disk, "mount -o remount,size=160m . && mkdir state")
	filler, ballast := filepath.Join(disk, "filler"), filepath.Join(disk, "state", "raft", "ballast")
	a := e2e.Start(t, e2e.Options{StateDir: filepath.Join(disk, "state"), SharedFrontend: true, Args: []string{"--backup-to=dir:" + t.TempDir()}})
	c := a.Client("user001")
	picture, job := work(t, c)
	situations := []struct {
		name    string
		prepare func()
	}{
		{"running", func() {}},
		{"stopped", func() { a.Stop(t) }},
		{"killed", a.Kill},
		{"without-ballast", func() { a.Stop(t); shell(t, disk, "rm "+ballast) }},
	}
	for _, s := range situations {
		c.JSON(t, "POST", "/userdata/"+s.name+".json", film, nil)
	}
	hasBallast := func() bool { info, err := os.Stat(ballast); return err == nil && info.Size() == 16<<20 }
	e2e.Until(t, 2*time.Minute, "the ballast exists", hasBallast)

	for i, s := range situations {
		t.Log(s.name)
		s.prepare()
		takeAllSpace(t, filler)
		if i > 0 {
			a.Launch(t)
			a.Ready(t, 2*time.Minute)
		}
		for name, password := range map[string]string{"user001": c.Pass, "admin": "secret-admin"} {
			resp, err := visitor(t).PostForm(a.URL+"/login", url.Values{"name": {name}, "password": {password}})
			if got := statusOf(t, resp, err); got != 303 {
				t.Fatalf("%s signs in: %d", name, got)
			}
		}
		found(t, c, picture, job)
		_, _, raw, err := c.Do("GET", "/workshop/takes/home.zip", nil)
		if _, unreadable := zip.NewReader(bytes.NewReader(raw), int64(len(raw))); err != nil || unreadable != nil || !bytes.Contains(raw, []byte("kept_00001_")) {
			t.Fatalf("export: %.200q, %v, %v", raw, err, unreadable)
		}
		if code, _, raw, err := c.Do("POST", "/userdata/refused.json", film); err != nil || code != 507 || !strings.Contains(string(raw), "disk is") {
			t.Fatalf("saving: %d %s %v", code, raw, err)
		}
		if code, _, raw, err := c.Do("DELETE", "/userdata/"+s.name+".json", nil); err != nil || code != 204 {
			t.Fatalf("deleting: %d %s %v", code, raw, err)
		}
	}

	shell(t, disk, "rm filler")
	c.JSON(t, "POST", "/userdata/saved.json", film, nil)
	for _, s := range situations {
		if code, _, _, err := c.Do("GET", "/userdata/"+s.name+".json", nil); err != nil || code != 404 {
			t.Errorf("the file deleted while %s: %d, %v", s.name, code, err)
		}
	}
	e2e.Until(t, 2*time.Minute, "the ballast is back", hasBallast)
	e2e.Until(t, 2*time.Minute, "commands find the agent", func() bool { _, err := cli(t, a, "raft", "ls"); return err == nil })
	ws := c.Socket(t, "after")
	var accepted struct {
		PromptID string `json:"prompt_id"`
	}
	c.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(0x654321, 32, "after"), "client_id": "after"}, &accepted)
	ws.UntilEnd(t, accepted.PromptID, 2*time.Minute)
	if code, _, _, err := c.Do("GET", "/view?filename=after_00001_.png&type=output", nil); err != nil || code != 200 {
		t.Errorf("a job's result once there is space: %d, %v", code, err)
	}
}
