package templates_test

import (
	"context"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

const saved = `{"nodes":[{"id":1,"type":"SaveImage","mode":0}]}`

// desk is a templates folder and the gateway that has it.
type desk struct {
	t   *testing.T
	dir string
	*templates.Live
	stop func()
}

func open(t *testing.T, adjust func(*templates.Config)) *desk {
	d := &desk{t: t, dir: t.TempDir()}
	cfg := templates.Config{Dir: func() string { return d.dir }, Logger: slog.New(slog.DiscardHandler)}
	if adjust != nil {
		adjust(&cfg)
	}
	d.Live = templates.New(cfg)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); d.Run(ctx) }()
	d.stop = func() { cancel(); <-done }
	t.Cleanup(d.stop)
	return d
}

// put writes a file as it was changed at a minute of an hour.
func (d *desk) put(name, text string, minute int) {
	d.t.Helper()
	path := filepath.Join(d.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		d.t.Fatal(err)
	}
	at := time.Date(2026, 12, 21, 10, minute, 0, 0, time.UTC)
	if err := os.Chtimes(path, at, at); err != nil {
		d.t.Fatal(err)
	}
}

func (d *desk) drop(name string) {
	d.t.Helper()
	if err := os.Remove(filepath.Join(d.dir, name)); err != nil {
		d.t.Fatal(err)
	}
}

// has compares what everybody sees now.
func (d *desk) has(when string, want map[string]string) {
	d.t.Helper()
	got := map[string]string{}
	for name, t := range d.Now().ByName {
		got[name] = strings.Replace(string(t.Data), `"id":"`+templates.WorkflowID(name)+`",`, "", 1)
	}
	if !maps.Equal(got, want) {
		d.t.Errorf("%s: there are %q, want %q", when, got, want)
	}
}

// What somebody puts into the folder, changes or takes out is so for everybody within two
// seconds. What is no workflow disturbs nothing, and is named once it is not being written
// any more.
func TestFolderIsAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := open(t, nil)
		if n := len(d.Now().Names); n < 2 {
			t.Errorf("an empty folder leaves %d small ones", n)
		}
		soon := func() { time.Sleep(2 * time.Second); synctest.Wait() }
		d.put("rain.json", saved, 1)
		soon()
		d.has("put in", map[string]string{"rain.json": saved})

		d.put("rain.json", saved[:20], 2)
		d.put("sea.json", `{"3":{"class_type":"KSampler"}}`, 1)
		d.put("package.json", `{"name":"x"}`, 1)
		d.put("notes.txt", "x", 1)
		soon()
		d.has("half written", map[string]string{"rain.json": saved})
		if p, _ := d.Problem(); p != "" {
			t.Errorf("while files are being written it says %s", p)
		}
		time.Sleep(4 * time.Second)
		p, _ := d.Problem()
		for _, part := range []string{"package.json: the file is not a ComfyUI workflow", "rain.json: the file is incomplete", "sea.json: the file is in API format"} {
			if !strings.Contains(p, part) {
				t.Errorf("%q does not say %q", p, part)
			}
		}

		d.put("package.json", "\ufeff"+saved, 2) // as Notepad saves it
		d.put("sea.json", strings.Replace(saved, "Save", "S\x81ve", 1), 2)
		time.Sleep(6 * time.Second)
		d.has("Notepad's", map[string]string{"rain.json": saved, "package.json": saved})
		if p, _ := d.Problem(); !strings.Contains(p, "sea.json: line 1 contains characters that are not valid UTF-8") {
			t.Errorf("of an unknown encoding it says %q", p)
		}

		whole := strings.Replace(saved, "SaveImage", "PreviewImage", 1)
		d.put("rain.json", whole, 3)
		d.drop("sea.json")
		d.drop("package.json")
		soon()
		d.has("finished", map[string]string{"rain.json": whole})
		if p, _ := d.Problem(); p != "" {
			t.Errorf("when all is well it says %s", p)
		}

		away := d.dir + "-away"
		if err := os.Rename(d.dir, away); err != nil {
			t.Fatal(err)
		}
		soon()
		d.has("its disk is away", map[string]string{"rain.json": whole})
		if p, file := d.Problem(); !strings.Contains(p, d.dir) || file {
			t.Errorf("the folder is away and it says %q", p)
		}
		if err := os.Rename(away, d.dir); err != nil {
			t.Fatal(err)
		}
		d.drop("rain.json")
		soon()
		if d.Now().ByName["rain.json"] != nil || len(d.Now().Names) < 2 {
			t.Errorf("after the last one went there are %v", d.Now().Names)
		}
	})
}

// table is the part of the workshop's data that gateways share, and commits to it at once.
type table struct {
	mu sync.Mutex
	t  *classroom.Table
}

func (c *table) Propose(_ context.Context, cmds ...cluster.Command) (cluster.Outcome, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, cmd := range cmds {
		change, err := c.t.Plan(cmd, 1, "")
		if err != nil {
			return cluster.Outcome{}, err
		}
		change()
	}
	return cluster.Outcome{}, nil
}

func (c *table) read(f func(*classroom.Table)) { c.mu.Lock(); defer c.mu.Unlock(); f(c.t) }

// Two gateways have folders that differ, and a third has none: everybody sees the same at
// each, of two files of one name the newer one.
func TestFoldersOfAllGatewaysAreOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data := &table{t: classroom.New()}
		blobs, err := blob.OpenDir(blob.DirConfig{Path: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		gateway := func(id cluster.NodeID) *desk {
			return open(t, func(c *templates.Config) { c.Node, c.Classroom, c.Blobs, c.Propose = id, data.read, blobs, data })
		}
		a, b, c := gateway("a"), gateway("b"), gateway("c")
		same := func(when string, want map[string]string) {
			t.Helper()
			time.Sleep(4 * time.Second)
			synctest.Wait()
			for _, d := range []*desk{a, b, c} {
				d.has(when, want)
			}
		}
		form := func(n string) string { return strings.Replace(saved, "SaveImage", n, 1) }
		a.put("rain.json", form("A1"), 1)
		b.put("sea.json", form("B1"), 1)
		same("one each", map[string]string{"rain.json": form("A1"), "sea.json": form("B1")})
		b.put("rain.json", form("B2"), 2)
		same("a newer one elsewhere", map[string]string{"rain.json": form("B2"), "sea.json": form("B1")})
		a.put("rain.json", form("A3"), 3)
		same("changed again", map[string]string{"rain.json": form("A3"), "sea.json": form("B1")})
		a.drop("rain.json")
		b.drop("sea.json")
		same("taken out", map[string]string{"rain.json": form("B2")})
		if err := os.Rename(b.dir, b.dir+"-away"); err != nil {
			t.Fatal(err)
		}
		same("a disk is away", map[string]string{"rain.json": form("B2")})
		b.stop()
		data.read(func(tab *classroom.Table) { tab.Gone("b") })
		time.Sleep(3 * time.Second)
		synctest.Wait()
		if a.Now().ByName["rain.json"] != nil {
			t.Error("the templates of a machine that has left the workshop stay")
		}
	})
}

func TestTemplateExtensionIgnoresCase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := open(t, nil)
		d.put("rain.JSON", strings.Replace(saved, "Save", "S\xe4ve", 1), 1)
		time.Sleep(6 * time.Second)
		d.has("saved on Windows", map[string]string{"rain.json": strings.Replace(saved, "Save", "Säve", 1)})
	})
}

func TestTemplateWithUnusualNumbers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := open(t, nil)
		const scripted = `{"nodes":[{"id":1.0,"type":"SaveImage","mode":0.0,"inputs":[{"name":"mask","shape":7.0}]}]}`
		d.put("scripted.json", scripted, 1)
		d.put("wrong.json", strings.Replace(scripted, "0.0", `"n/a"`, 1), 1)
		time.Sleep(6 * time.Second)
		d.has("written by a script", map[string]string{"scripted.json": scripted})
		if p, _ := d.Problem(); !strings.Contains(p, `"nodes.mode" must be a number`) {
			t.Errorf("the problem is %q", p)
		}
	})
}
