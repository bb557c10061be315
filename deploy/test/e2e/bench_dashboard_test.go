//go:build e2e

package e2e_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/released"
)

// dashboardBaseline is the release that the dashboard's cost is compared with.
const dashboardBaseline = "3fa7a0d7a5dd4b8b0615a40d11714d08f689166d"

type courseSize struct{ people, takes, machines, gpusEach int }

// BenchmarkDashboard runs this build and a release at the same time, on copies of one course. It
// reports the server's CPU and the feed's bytes.
func BenchmarkDashboard(b *testing.B) {
	baseline, err := released.Binary(dashboardBaseline)
	if err != nil {
		b.Fatal(err)
	}
	for _, size := range []courseSize{{20, 2000, 3, 1}, {200, 200, 5, 6}, {200, 20000, 5, 6}} {
		b.Run(fmt.Sprintf("people=%d,takes=%d", size.people, size.takes), func(b *testing.B) {
			saved := savedCourse(b, baseline, size)
			pair := [2]*benchCourse{}
			for i, binary := range []string{baseline, e2e.Binary(b)} {
				dir := filepath.Join(b.TempDir(), "state")
				runBenchCommand(b, "cp", "-a", saved, dir)
				pair[i] = startBenchCourse(b, binary, dir, size)
			}
			time.Sleep(time.Minute) // Servers check their files after starting.
			compareCourses(b, "idle", pair)
			if size.takes == size.people { // This size only shows whether idle CPU depends on the number of takes.
				return
			}
			for _, c := range pair {
				c.openDashboard(b)
			}
			compareCourses(b, "open", pair)
			random := rand.New(rand.NewPCG(1, 1))
			for i := range 4 * size.people {
				graph := e2e.Slow(i, 16, 30+60*random.Float64(), 20)
				for _, c := range pair {
					c.queue(b, i/4, graph) // Consecutive requests share one password check.
				}
			}
			time.Sleep(40 * time.Second) // Until jobs begin to finish.
			compareCourses(b, "busy", pair)
		})
	}
}

// savedCourse returns a state folder in which one real job has been copied, each copy with a file of its own.
func savedCourse(b *testing.B, binary string, size courseSize) string {
	c := startBenchCourse(b, binary, b.TempDir(), courseSize{people: size.people, machines: 1, gpusEach: 1})
	c.queue(b, 0, e2e.Inverted(0, 16, "take"))
	e2e.Until(b, time.Minute, "the job has finished", func() bool { return c.finishedJobs(b) == 1 })
	c.machines[0].Stop(b)
	check := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	dir, path := c.server.StateDir, filepath.Join(b.TempDir(), "snapshot")
	runBenchCommand(b, binary, "raft", "snapshot", "save", path, "--state-dir", dir)
	raw, err := os.ReadFile(path)
	check(err)
	body := bytes.NewBuffer(raw)
	image, err := consensus.ReadImage(body)
	check(err)

	const jobsKey, filesKey = 4, 5
	var tables map[int]cbor.RawMessage
	var oneJob, allJobs jobs.Snapshot
	var oneFile, allFiles files.Snapshot
	check(cluster.Unmarshal(body.Bytes(), &tables))
	check(errors.Join(cluster.Unmarshal(tables[jobsKey], &oneJob), cluster.Unmarshal(tables[filesKey], &oneFile)))
	store, err := blob.OpenDir(blob.DirConfig{Path: filepath.Join(dir, "blobs"), Logger: slog.New(slog.DiscardHandler)})
	check(err)
	each := int64(size.takes / size.people)
	for _, user := range c.users {
		home := files.Home{User: cluster.User(user.User)}
		for n := int64(1); n <= each; n++ {
			allJobs.Seq++
			job, file := oneJob.Rows[0], oneFile.Homes[0].Files[0]
			job.ID, job.Seq, job.Number, job.EndNumber = jobs.ID{User: home.User, Prompt: fmt.Sprint("copy-", allJobs.Seq)}, allJobs.Seq, n, n
			job.Ended += n
			file.Prompt = job.ID.Prompt
			if n < each { // The newest keeps the real image, which the dashboard shows.
				file.Place.Name = file.Prompt + ".png"
				file.Ref, file.Size, err = store.Put(b.Context(), strings.NewReader(file.Prompt), int64(len(file.Prompt)))
				check(err)
			}
			allJobs.Rows, home.Files = append(allJobs.Rows, job), append(home.Files, file)
		}
		allJobs.Accounts = append(allJobs.Accounts, jobs.Account{User: home.User, Number: each, EndNumber: each})
		allFiles.Homes = append(allFiles.Homes, home)
	}
	for key, table := range map[int]any{jobsKey: allJobs, filesKey: allFiles} {
		tables[key], err = cluster.Marshal(table)
		check(err)
	}
	raw, err = cluster.Marshal(tables)
	check(err)
	image.Size = int64(len(raw))
	body.Reset()
	check(consensus.WriteImage(body, image, bytes.NewReader(raw)))
	check(os.WriteFile(path, body.Bytes(), 0o600))
	runBenchCommand(b, binary, "raft", "snapshot", "restore", path, "--yes", "--state-dir", dir)
	if got := c.finishedJobs(b); got != size.takes {
		b.Fatalf("the course has %d jobs, want %d", got, size.takes)
	}
	c.server.Stop(b)
	return dir
}

func runBenchCommand(b *testing.B, name string, args ...string) {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		b.Fatalf("%v: %s", err, out)
	}
}

type benchCourse struct {
	server    *e2e.Agent
	machines  []*e2e.Agent
	users     []*e2e.Client
	feedBytes atomic.Int64
}

func startBenchCourse(b *testing.B, binary, dir string, size courseSize) *benchCourse {
	c, hall := &benchCourse{}, e2e.Hall(b)
	var env []string
	for i := 1; i <= size.people; i++ {
		user := &e2e.Client{User: fmt.Sprintf("user%03d", i), Pass: fmt.Sprint("secret-", i)}
		c.users, env = append(c.users, user), append(env, fmt.Sprintf("USER_CREDENTIALS_USER%03d=%s:%s", i, user.User, user.Pass))
	}
	c.server = e2e.Start(b, e2e.Options{Binary: binary, StateDir: dir, Roles: "queue,gateway", Hall: hall, Name: "server", Env: env})
	for _, user := range c.users {
		user.Base = c.server.URL + "/" + user.User
	}
	for i := range size.machines {
		var args []string
		for range size.gpusEach {
			args = append(args, "--comfyui-url="+comfyUI(b, 1))
		}
		c.machines = append(c.machines, e2e.Start(b, e2e.Options{Binary: binary, Roles: "gpu", Hall: hall, Name: fmt.Sprint("gpu", i), Args: args}))
	}
	admin := e2e.Client{Base: c.server.URL + "/admin", User: "admin", Pass: "secret-admin"}
	e2e.Until(b, 3*time.Minute, "every GPU is idle", func() bool {
		var view status.View
		admin.JSON(b, "GET", "/api/status", nil, &view)
		idle := 0
		for _, w := range view.Workers {
			if w.State == "idle" {
				idle++
			}
		}
		return idle == size.machines*size.gpusEach
	})
	return c
}

func (c *benchCourse) queue(b *testing.B, user int, graph e2e.Graph) {
	c.users[user].JSON(b, "POST", "/prompt", map[string]any{"prompt": graph}, nil)
}

func (c *benchCourse) finishedJobs(b *testing.B) int {
	var counts status.Counts
	(&e2e.Client{Base: c.server.URL}).JSON(b, "GET", "/api/queue/status", nil, &counts)
	if counts.Failed > 0 {
		b.Fatal("a job failed")
	}
	return counts.Done
}

// openDashboard makes the Class page's requests. The release ignores the parameter.
func (c *benchCourse) openDashboard(b *testing.B) {
	pictures := open(b, c.server, "pictures")
	go func() { _, _ = io.Copy(io.Discard, pictures) }()
	req, err := http.NewRequestWithContext(b.Context(), http.MethodGet, c.server.URL+"/admin/api/events?patches=true", http.NoBody)
	if err != nil {
		b.Fatal(err)
	}
	req.SetBasicAuth("admin", "secret-admin")
	req.Header.Set("Accept-Encoding", "gzip")
	resp, err := http.DefaultClient.Do(req)
	if err != nil || resp.StatusCode != http.StatusOK {
		b.Fatalf("open the feed: %v, %v", resp, err)
	}
	b.Cleanup(func() { _ = resp.Body.Close() })
	go func() { _, _ = io.Copy(c, resp.Body) }() // until the benchmark ends
	e2e.Until(b, time.Minute, "the first event", func() bool { return c.feedBytes.Load() > 0 })
}

// Write counts the feed's bytes as they were sent.
func (c *benchCourse) Write(p []byte) (int, error) {
	c.feedBytes.Add(int64(len(p)))
	return len(p), nil
}

func compareCourses(b *testing.B, phase string, pair [2]*benchCourse) {
	time.Sleep(2 * time.Second)
	var percent, megabytes [2]float64
	for i, c := range pair {
		percent[i] = cpu(b, c.server.PID())
		c.feedBytes.Store(0)
	}
	const period = time.Minute
	time.Sleep(period)
	for i, c := range pair {
		percent[i] = 100 * (cpu(b, c.server.PID()) - percent[i]) / period.Seconds()
		megabytes[i] = float64(c.feedBytes.Load()) / 1e6 / period.Hours()
	}
	fmt.Printf("dashboard %s phase=%s cpu_percent=%.2f released_cpu_percent=%.2f cpu_ratio=%.2f mb_per_hour=%.2f released_mb_per_hour=%.2f\n",
		filepath.Base(b.Name()), phase, percent[1], percent[0], percent[1]/percent[0], megabytes[1], megabytes[0])
}
