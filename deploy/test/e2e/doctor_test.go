//go:build e2e

package e2e_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/sketch"
)

// smallDisk is one of 100 MB.
func smallDisk(t *testing.T) string {
	dir := t.TempDir()
	if exec.Command("mount", "-t", "tmpfs", "-o", "size=100m", "none", dir).Run() != nil {
		t.Skip("a disk to fill cannot be mounted: that needs root")
	}
	t.Cleanup(func() { _ = exec.Command("umount", "-l", dir).Run() })
	return dir
}

// lonely writes a certificate without its issuers that ends in some days; a public one is marked as authorities do.
func lonely(t *testing.T, dir string, days int, public bool) []string {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	form := &x509.Certificate{NotBefore: time.Now().AddDate(0, 0, -90), NotAfter: time.Now().AddDate(0, 0, days), DNSNames: []string{"localhost"}}
	if policy, _ := x509.ParseOID("2.23.140.1.2.1"); public {
		form.Policies = []x509.OID{policy}
	}
	der, _ := x509.CreateCertificate(rand.Reader, form, form, &key.PublicKey, key)
	private, _ := x509.MarshalPKCS8PrivateKey(key)
	write(t, dir, map[string]string{"cert": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), "key": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))})
	return []string{"--tls-cert", dir + "/cert", "--tls-key", dir + "/key"}
}

// Each fault is brought about for real. The doctor must be silent about it before, and name it with its cure after.
func TestDoctorNamesSixteenFaults(t *testing.T) {
	t.Parallel()
	disk, dir, vae := smallDisk(t), t.TempDir(), weightstest.Noise(1, 999)
	landscape := strings.NewReplacer("EmptyImage", "SketchImage", "[32,32,1,99]", `["Hills",64,64,1,"fixed"]`).Replace(chain())
	write(t, dir, map[string]string{"a/.comfyume-share": "a", "a/models/loras/ok.safetensors": string(vae), "b/.comfyume-share": "a", "b/models/loras/ok.safetensors": string(vae), "templates/ok.json": landscape})
	shell(t, dir, "mkdir keep")
	s := modelShop{hall: e2e.Hall(t)}
	s.Agent = e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: s.hall, Name: "mello", Args: []string{"--templates", dir + "/templates", "--backup-to=dir:" + dir + "/keep", "--backup-every=1s"}})
	comfy, err := sketch.New(sketch.Config{Dir: t.TempDir(), Addr: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	alive, kill := context.WithCancel(t.Context())
	defer kill()
	go func() { _ = comfy.Run(alive) }()
	var skew atomic.Int64
	clock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", time.Now().Add(time.Duration(skew.Load())).UTC().Format(http.TimeFormat))
	}))
	defer clock.Close()
	gpu := func(name, state string, args ...string) *e2e.Agent {
		return e2e.Start(t, e2e.Options{Roles: "gpu", Hall: s.hall, Name: name, StateDir: state, Args: args})
	}
	var c *e2e.Agent
	a := gpu("a", disk+"/state", "--comfyui-url", comfy.URL(), "--share", dir+"/a", "--control-url", clock.URL)
	b := gpu("b", "", "--comfyui-url=sketch", "--share", dir+"/b")
	for _, line := range []string{"backup init --kit=" + dir + "/kit", "backup run", "backup drill --env-file=" + dir + "/kit"} {
		does(t, s.Agent, strings.Fields(line)...)
	}
	s.says(t, "2 of 2 runs passed", "rehearse", "--json")
	s.says(t, "Ready for class.", "doctor")

	put := func(name, text string) func() { return func() { write(t, dir, map[string]string{name: text}) } }
	do := func(line string) func() { return func() { shell(t, dir, line) } }
	offline := append([]string{"--roles=gateway", "--network=loopback", "--gateway-listen=127.0.0.1:1"}, lonely(t, dir, 90, false)...)
	named := 0
	for _, f := range []struct {
		name, says string
		seed       func()
	}{
		{"missing node", `missing: node Sharpen\n +-> Choose Add a node pack`, put("templates/sharp.json", chain(`"Sharpen"`))},
		{"truncated model", `cut.safetensors: the file is incomplete.*\n.*Download the model again`, put("a/models/loras/cut.safetensors", string(vae[:500]))},
		{"LFS pointer", `lfs.safetensors: .*LFS pointer.*\n.*git lfs pull`, put("a/models/loras/lfs.safetensors", weightstest.Pointer)},
		{"wrong VAE", `tint.safetensors.* is not the expected file.*\n.*model download vae/tint`, func() {
			put("a/models/vae/tint.safetensors", string(weightstest.Noise(2, 999)))()
			put("templates/vae.json", strings.ReplaceAll(upscaling(newOrigin(t, vae).link), "upscale_models", "vae"))()
		}},
		{"full disk", `FAIL +disk +a .*9\d% full.*\n.*Free up space`, do("fallocate -l 92M " + disk + "/ballast")},
		{"clock skew", `clock +a .*differs.* by .*20m.*\n.*timedatectl`, func() { skew.Store(int64(-20 * time.Minute)) }},
		{"wrong volume", `share +b .*shared volume differs.*\n.*Mount the volume`, put("b/.comfyume-share", "b")},
		{"models elsewhere", `b/models has no models, but \S+b/sfs/models has 1.*\n.*--models-dir`, do("mkdir b/sfs; mv b/models b/sfs; mkdir b/models")},
		{"late share", `share +b .*nothing is mounted.*\n.*attach the shared volume`, do("mv b away")},
		{"quota of nothing", `storage quota reached for user002\n.*queue quota user002`, func() { does(t, s.Agent, "queue", "quota", "user002", "--disk=1B") }},
		{"stale backup", `FAIL +backups .*last backup.*\n.*Back up now`, func() { do("mv keep gone")(); does(t, s.Agent, "queue", "mode", "fifo") }},
		{"two agents", `a and c are connected to the same ComfyUI\n.*Stop one`, func() { c = gpu("c", "", "--comfyui-url", strings.Replace(comfy.URL(), "127.0.0.1", "localhost", 1)) }},
		{"dead worker", `FAIL +ComfyUI +a .*\n.*Start ComfyUI`, kill},
		{"no GPU", `no GPUs are accepting jobs.*\n.*node invite`, func() { a.Kill(); b.Kill(); c.Kill() }},
		{"certificate without chain", `missing the intermediate certificates.*\n.*--tls-cert`, func() { lonely(t, dir, 90, true) }},
		{"certificate expired", `FAIL +certificate .*expired on.*\n.*--tls-cert`, func() { lonely(t, dir, -1, false) }},
	} {
		at, args, out := s.Agent, []string{"doctor"}, ""
		if strings.HasPrefix(f.name, "certificate") { // where no agent runs
			at, args = &e2e.Agent{StateDir: dir + "/none"}, append(args, offline...)
		}
		says := func() bool { out, err = cli(t, at, args...); return regexp.MustCompile(f.says).MatchString(out) }
		if says() {
			t.Fatalf("%s is named before it is there:\n%s", f.name, out)
		}
		f.seed()
		for end := time.Now().Add(time.Minute); !says(); <-time.After(300 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("%s is not named:\n%s", f.name, out)
			}
		}
		if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != map[bool]int{true: 1, false: 3}[strings.Contains(out, "FAIL")] {
			t.Errorf("%s: %v", f.name, err)
		}
		named++
	}
	t.Log(s.fails(t, "Not ready for class", "doctor"))
	modelShop{Agent: b}.fails(t, "nothing is mounted", "doctor") // its agent is dead, and its settings are known
	fmt.Printf("doctor faults=16 named=%d\n", named)
}
