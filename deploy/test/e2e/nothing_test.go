//go:build real

package e2e_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/tailnet/controltest"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// blank is a machine that runs an invitation's script at every boot.
type blank struct {
	t            *testing.T
	tree, script string
	cmd          *exec.Cmd
}

func newBlank(t *testing.T, s modelShop, name string) *blank {
	dir := t.TempDir()
	b := &blank{t: t, tree: dir + "/root", script: dir + "/script"}
	text, err := command(t, "node", "invite", "--gpu", "--state-dir", s.StateDir, "--set=hostname="+name, "--set=share=/share",
		"--set=comfyui-args=--cpu", "--set=comfyui-python=python3", "--set=comfyui-source=file://"+os.Getenv("COMFYUME_TEST_COMFYUI")).Output()
	if err != nil {
		t.Fatal(err)
	}
	write(t, dir, map[string]string{"script": string(text)})
	shell(t, dir, `cp -a "$COMFYUME_TEST_DEBIAN" root`)
	t.Cleanup(func() {
		if b.kill(); t.Failed() {
			t.Log(shell(t, dir, "tail -n 40 script.log root/var/lib/comfyume/prepare.log; true"))
		}
	})
	return b
}

func (b *blank) boot() {
	b.cmd = exec.Command("sh", "-c", `exec bash "${COMFYUME_TEST_BLANK:-testdata/blank.sh}" "$0" "$1" "$COMFYUME_TEST_COMFYUI" >>"$1.log" 2>&1`, b.tree, b.script)
	if err := b.cmd.Start(); err != nil {
		b.t.Fatal(err)
	}
}

// kill ends its first process, and the kernel all others.
func (b *blank) kill() {
	if b.cmd != nil {
		_ = exec.Command("pkill", "-9", "-P", fmt.Sprint(b.cmd.Process.Pid)).Run()
		_, b.cmd = b.cmd.Wait(), nil
	}
}

// The script that the workshop prints takes a bare Debian to a job on a real ComfyUI, over a tailnet whose keys
// open once: straight, from the first machine's share, and killed ten times on its way.
func TestFromNothing(t *testing.T) {
	if os.Getenv("COMFYUME_TEST_DEBIAN") == "" {
		t.Skip("optional: installing ComfyUI in a blank Debian needs root and debootstrap; run `make from-nothing`")
	}
	control, err := controltest.Start(controltest.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer control.Close()
	o := newOrigin(t, weightstest.Upscaler(0x10))
	s := modelShop{Agent: e2e.Start(t, e2e.Options{
		Roles: "queue,gateway", Name: "mello", Env: []string{"COMFYUME_TS_CLIENT_SECRET=" + control.ClientSecret()},
		Args: []string{"--network=tailnet", "--control-url", control.URL(), "--templates", write(t, t.TempDir(), map[string]string{"upscale.json": upscaling(o.link)})},
	})}
	s.says(t, "cc-by-nc-4.0", "model", "show", "tint")
	share := ""
	for _, name := range []string{"first", "second", "killed"} {
		b, kills := newBlank(t, s, name), map[string]int{"killed": 10}[name]
		if name == "second" {
			shell(t, b.tree, "mv "+share+" share")
		} else {
			write(t, b.tree, map[string]string{"share/.comfyume-share": ""})
		}
		began := time.Now()
		phases, seen, hit := b.follow(s, name, kills)
		took := time.Since(began)
		entry, _ := run(t, s.Client("user001"), upscale("tint.safetensors"), "tab")
		if err := e2e.Uniform(s.Client("user001").Fetch(t, entry, "9"), 0x305070, 64); err != nil || name == "second" && !slices.Contains(phases, "unpack") {
			t.Fatal(err, phases)
		}
		ssh, _ := filepath.Glob(b.tree + "/usr/*bin/ssh*")
		fmt.Printf("from_nothing machine=%s phases=%s seconds=%.0f ssh=%d seen_after=%.0f kills=%d %s\n", name, strings.Join(phases, ","), took.Seconds(), len(ssh), seen.Sub(began).Seconds(), len(hit), strings.Join(hit, ","))
		if share = b.tree + "/share"; name == "first" {
			shell(t, b.tree, fmt.Sprintf("nsenter -a -r -w -t $(pgrep -P %d) env -i PATH=/usr/sbin:/usr/bin:/bin bash /root/first-boot", b.cmd.Process.Pid)) // again, while it runs
			s.says(t, "1 of 1 run passed", "rehearse", "--json")
			e2e.Until(t, 10*time.Minute, "ComfyUI is on the share", func() bool { all, _ := filepath.Glob(share + "/software/*.zst"); return all != nil })
		}
		does(t, s.Agent, "node", "drain", name)
		b.kill()
	}
}

// follow boots until the dashboard calls the machine ready. Kills come at random, at most three in one phase.
func (b *blank) follow(s modelShop, name string, kills int) (phases []string, seen time.Time, hit []string) {
	soon := func() time.Time { return time.Now().Add(time.Second + rand.N(15*time.Second)) }
	b.boot()
	phase, due, hits := "script", soon(), map[string]int{}
	e2e.Until(b.t, 20*time.Minute, name+" is ready", func() bool {
		<-time.After(300 * time.Millisecond)
		for _, m := range planOf(b.t, s.Agent).Machines {
			if m.Node == name {
				phase, seen = strings.ReplaceAll(string(m.Phase), " ", "-"), cmp.Or(seen, time.Now())
			}
		}
		if !slices.Contains(phases, phase) {
			phases, due = append(phases, phase), soon()
		}
		if len(hit) < kills && time.Now().After(due) && (hits[phase] < 3 || phase == "ready") {
			b.kill()
			b.boot()
			hit, due = append(hit, phase), soon()
			hits[phase]++
		}
		return phase == "ready" && len(hit) == kills
	})
	return phases, seen, hit
}
