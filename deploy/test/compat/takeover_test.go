//go:build compat

package compat

import (
	"bytes"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// TestTakeoversAcrossReleases salvages an archive of the last release without fork records, and has that
// release read the backups after a takeover by today's build.
func TestTakeoversAcrossReleases(t *testing.T) {
	t.Parallel()
	r := releases[slices.IndexFunc(releases, func(r *release) bool { return r.name == "972dcad" })]
	old, today, hall := need(t, r.binary), e2e.Binary(t), e2e.Hall(t)
	w := newWorkshop(t, r, old)
	start := func(binary, name, flags string) *e2e.Agent {
		flags = strings.Replace(commonFlags, "--hostname=studio", flags+" "+w.backupFlags(), 1)
		return e2e.Start(t, e2e.Options{Binary: binary, StateDir: filepath.Join(w.dir, name), Roles: "queue,gateway", Name: name, Hall: hall, Args: w.words(flags)})
	}
	await := func(binary, line, want string) (got result) {
		t.Helper()
		e2e.Until(t, patience, line+" prints "+want, func() bool {
			got = execute(t, binary, w.dir, nil, w.words(line)...)
			return got.code == 0 && strings.Contains(got.stdout, want)
		})
		return got
	}
	save := func(a *e2e.Agent, note string) {
		a.Ready(t, patience)
		a.Client("user001").JSON(t, "POST", "/userdata/notes.json", []string{note}, nil)
	}
	staleTakeover := func(binary string, server, standby *e2e.Agent) {
		standby.Kill()
		save(server, "server")
		await(binary, "backup run --state-dir="+server.StateDir, "")
		server.Kill()
		standby.Launch(t)
		await(binary, "raft promote --yes --state-dir="+standby.StateDir, "")
		save(standby, "standby")
	}
	server := start(old, "mello", "--form")
	await(old, "backup init --kit=kit.env --state-dir={dir}/mello", "")
	standby := start(old, "mac", "--voter=never")
	staleTakeover(old, server, standby)
	server.Launch(t)
	name := text(decode([]byte(await(old, "raft salvage --json --state-dir={dir}/mello", "lineage").stdout)), "left.0.name")
	server.Stop(t)
	standby.Stop(t)

	standby, server = start(today, "mac", "--voter=never"), start(today, "mello", "")
	await(today, "raft salvage --yes --state-dir={dir}/mello "+name, "1 document")
	for file, want := range map[string]string{"notes.json": "standby", "notes%20(salvaged).json": "server"} {
		var got []string
		if server.Client("user001").JSON(t, "GET", "/userdata/"+file, nil, &got); !slices.Equal(got, []string{want}) {
			t.Errorf("%s has %q, want %q", file, got, want)
		}
	}

	staleTakeover(today, standby, server)
	await(today, "backup run --state-dir={dir}/mello", "")
	for _, folder := range []string{"generations", "archives/backups"} {
		e2e.Until(t, patience, folder+" exists", func() bool { _, err := os.Stat(filepath.Join(w.dir, "backups", folder)); return err == nil })
	}
	await(old, "backup restore --plain={dir}/plain --user=user001 --env-file=kit.env", "")
	if raw, err := os.ReadFile(filepath.Join(w.dir, "plain/user001/documents/notes.json")); err != nil || !bytes.Contains(raw, []byte("standby")) {
		t.Errorf("the release restored %q, %v", raw, err)
	}
	hall = e2e.Hall(t)
	start(old, "reader", "--form")
	await(old, "backup ls --json --state-dir={dir}/reader", `"mac"`)
}

// TestSavedTakeover checks that a release's records of a takeover keep the replaced server read-only:
// generations/ in the backups, and superseded.json in its state folder.
func TestSavedTakeover(t *testing.T) {
	t.Parallel()
	for _, r := range releases[6:] {
		t.Run(r.name, func(t *testing.T) {
			old, hall := need(t, r.binary), e2e.Hall(t)
			w := newWorkshop(t, r, old)
			start := func(binary, folder, name, flags string) *e2e.Agent {
				flags = strings.Replace(commonFlags, "--hostname=studio", flags+" "+w.backupFlags(), 1)
				return e2e.Start(t, e2e.Options{Binary: binary, StateDir: filepath.Join(w.dir, folder), Roles: "queue,gateway", Name: name, Hall: hall, Args: w.words(flags)})
			}
			run := func(line string) {
				w.until(line+" succeeds", func() bool { return execute(t, old, w.dir, nil, w.words(line)...).code == 0 })
			}
			awaitFile := func(pattern string) {
				w.until(pattern+" exists", func() bool {
					found, err := filepath.Glob(filepath.Join(w.dir, pattern))
					return err == nil && len(found) > 0
				})
			}
			expectReadOnly := func(folder string) {
				server := start(e2e.Binary(t), folder, "mello", "")
				defer server.Kill()
				status, _, body, err := server.Client("user001").Do("POST", "/userdata/notes.json", []string{"late"})
				if err != nil || status != http.StatusForbidden || !bytes.Contains(body, []byte("newer work")) {
					t.Errorf("saving on the %s server returned %d %s, %v", folder, status, body, err)
				}
			}

			w.agent = start(old, "held", "mello", "--form")
			run("backup init --kit=kit.env --state-dir={dir}/held")
			standby := start(old, "mac", "mac", "--voter=never")
			w.agent.Kill()
			w.copyState("unaware")
			run("raft promote --yes --state-dir={dir}/mac")
			awaitFile("backups/generations/*.json")
			standby.Kill()
			w.agent.Launch(t)
			awaitFile("held/superseded.json")
			w.agent.Kill()

			expectReadOnly("unaware")
			must(t, os.RemoveAll(filepath.Join(w.dir, "backups", "generations")))
			expectReadOnly("held")
		})
	}
}
