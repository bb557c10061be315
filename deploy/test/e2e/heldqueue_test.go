//go:build e2e

package e2e_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/sketch"
)

// diskFillingComfyUI starts a ComfyUI that counts its renders. The first one fills a disk to 91%.
func diskFillingComfyUI(t *testing.T, filler string) (address string, renders *atomic.Int64) {
	comfy, err := sketch.New(sketch.Config{Dir: t.TempDir(), Addr: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	stopped := make(chan error, 1)
	go func() { stopped <- comfy.Run(ctx) }()
	target, err := url.Parse(comfy.URL())
	if err != nil {
		t.Fatal(err)
	}
	renders, proxy := &atomic.Int64{}, httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/prompt") && renders.Add(1) == 1 {
			free, total, err := blob.Space(filepath.Dir(filler))
			if err == nil {
				err = exec.Command("fallocate", "-l", fmt.Sprint(free-total*85/1000), filler).Run()
			}
			if err != nil {
				t.Errorf("could not fill the disk: %v", err)
			}
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(func() {
		stop()
		if err := <-stopped; err != nil {
			t.Log("the stand-in stopped with", err)
		}
		server.Close()
	})
	return server.URL, renders
}

func TestFullDiskWastesNoRenders(t *testing.T) {
	t.Parallel()
	t.Run("one machine", func(t *testing.T) { renderFourJobsOnAFullDisk(t, false) })
	t.Run("separate GPU machine", func(t *testing.T) { renderFourJobsOnAFullDisk(t, true) })
}

func renderFourJobsOnAFullDisk(t *testing.T, separate bool) {
	const patience = 3 * time.Minute
	disk := smallDisk(t)
	shell(t, disk, "mount -o remount,size=1g . && mkdir state") // 8.5% of it is still enough for the log
	shell(t, disk, "fallocate -l 600m ballast")                 // Filling all of it during a job can outlast the lease.
	comfy, renders := diskFillingComfyUI(t, filepath.Join(disk, "filler"))
	options := e2e.Options{Roles: "queue,gateway", Hall: e2e.Hall(t), Name: "mello", StateDir: filepath.Join(disk, "state"), SharedFrontend: true}
	if separate {
		e2e.Start(t, e2e.Options{Roles: "gpu", Hall: options.Hall, Name: "rented", Args: []string{"--comfyui-url", comfy}})
	} else {
		options.Roles, options.Args = "queue,gateway,gpu", []string{"--comfyui-url", comfy}
	}
	server := e2e.Start(t, options)
	c := server.Client("user001")
	responds := func(path, text string) bool {
		_, _, raw, err := c.Do("GET", path, nil)
		return err == nil && strings.Contains(string(raw), text)
	}
	doctorSays := func(text string) {
		t.Helper()
		e2e.Until(t, patience, "the doctor says: "+text, func() bool { out, _ := cli(t, server, "doctor", "--json"); return strings.Contains(out, text) })
	}
	e2e.Until(t, patience, "the GPU's nodes are known", func() bool { return responds("/object_info", "ImageInvert") })
	does(t, server, "queue", "pause")
	var ids []string
	for i := range 4 {
		var accepted struct {
			PromptID string `json:"prompt_id"`
		}
		c.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(0x102030+i, 32, fmt.Sprint("take", i))}, &accepted)
		ids = append(ids, accepted.PromptID)
	}
	does(t, server, "queue", "resume")

	doctorSays("the queue is on hold because the disk on mello is full")
	doctorSays("finished results are waiting for disk space")
	e2e.Until(t, patience, "participants see the reason", func() bool { return responds("/workshop/queue", "disk (mello) is full") })
	if separate {
		server.Kill()
		server.Launch(t)
		server.Ready(t, patience)
		doctorSays("finished results are waiting for disk space")
	}
	if n := renders.Load(); n > 2 { // The second job may have been assigned before the disk filled up.
		t.Errorf("%d jobs were rendered during the hold", n)
	}

	shell(t, disk, "rm filler")
	for i, id := range ids {
		e2e.Until(t, patience, "job "+id+" ends", func() bool { return responds("/history/"+id, "status_str") })
		_, _, raw, err := c.Do("GET", fmt.Sprintf("/view?filename=take%d_00001_.png&type=output", i), nil)
		if err != nil || !responds("/history/"+id, "execution_success") || e2e.Uniform(raw, e2e.Invert(0x102030+i), 32) != nil {
			t.Errorf("job %d has no correct result: %.100q, %v", i, raw, err)
		}
	}
	if n := renders.Load(); n != 4 {
		t.Errorf("four jobs cost %d renders", n)
	}
}
