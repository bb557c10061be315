package agent_test

import (
	"bytes"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/tailnet/tailnettest"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
	"github.com/ahelme/comfyume/roles/comfy"
)

type countingTransport struct {
	http.RoundTripper
	requests atomic.Int64
}

func (t *countingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	t.requests.Add(1)
	return t.RoundTripper.RoundTrip(r)
}

func (p *serverPair) wantSaving(want bool) {
	p.t.Helper()
	code, reply := p.owner.try(http.MethodPost, "/userdata/probe.json", object{})
	if (code == http.StatusOK) != want || !want && !bytes.Contains(reply, []byte("read-only")) {
		p.t.Fatalf("saving: %d %s, want success: %t", code, reply, want)
	}
}

// teachOnTheStandby leaves both servers off, and the standby with the only copy of a workflow.
func (p *serverPair) teachOnTheStandby() {
	p.kill(p.server)
	p.takeOver()
	p.owner.post("/userdata/afternoon.json", object{"note": "afternoon"})
	p.kill(p.mac)
}

// returnServer doesn't wait for the server to be ready, because nor do participants.
func (p *serverPair) returnServer() {
	p.boot(p.server)
	p.backupsPage = backupsPage{p.server.running}
}

func TestSupersededServer(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	withVirtualPair(t, "is read-only until the standby wakes", func(p *serverPair) {
		p.post("takeover/continue", object{}, false, "isn't waiting")
		p.teachOnTheStandby()
		p.base.AdminPassword = "hush"
		p.returnServer()
		p.wantSaving(false)
		p.use(p.server) // An upgrade needs it to be healthy.
		p.await(condition.Superseded, true)
		p.post("backup/run", object{}, false, "read-only")
		p.post("plan", status.Order{Verb: "renting/off"}, false, "read-only")
		asForm := func(r *http.Request) { r.Header.Set("Content-Type", "application/x-www-form-urlencoded") }
		if code, _ := p.owner.roundTrip(http.MethodPost, "/login", "name=admin&password=hush&next=/admin/", asForm); code != http.StatusSeeOther {
			p.t.Error("the instructor can't sign in")
		}
		p.kill(p.server)
		p.must(os.Rename(p.folder, p.folder+"-away"))
		p.returnServer()
		p.wantSaving(false)
		p.boot(p.mac)
		p.awaitSync()
		p.handBack()
		p.wantSaving(true)
		if !p.owner.sees("/userdata/afternoon.json", "afternoon") || p.shows(condition.Superseded) {
			p.t.Error("the server didn't continue from the standby's data")
		}
	})
	withVirtualPair(t, "can continue and hold the standby", func(p *serverPair) {
		p.commit(&operations.PutRented{Rented: operations.Rented{Name: "gpu-1", Stage: operations.StageRunning, Adopted: true, Price: jobs.Price{Hour: 2e6, Currency: "EUR"}}})
		p.teachOnTheStandby()
		p.returnServer()
		p.await(condition.Superseded, true)
		if stop := p.view().Head.Stopped; stop == nil || !strings.Contains(stop.Summary, "gpu-1 (2.00 EUR per hour)") {
			p.t.Errorf("the bar says %+v", stop)
		}
		p.admin("takeover/continue", object{})
		p.wantSaving(true)
		p.await(condition.Superseded, false)
		time.Sleep(2 * time.Second)
		p.kill(p.server)
		p.boot(p.mac)
		p.use(p.mac)
		p.wantSaving(false)
	})
	withVirtualPair(t, "rents nothing until it continues", func(p *serverPair) {
		account := verdamock.New(verdamock.Config{Balance: 100})
		verda := &countingTransport{RoundTripper: account}
		http.DefaultTransport.(*http.Transport).RegisterProtocol("https", verda)
		p.base.VerdaURL, p.base.VerdaID, p.base.VerdaSecret = "https://verda.invalid/v1", verdamock.ClientID, verdamock.ClientSecret
		p.base.Network = config.NetLoopback // Its machines need no auth key.
		p.kill(p.server)
		p.boot(p.server)
		p.use(p.server)
		p.insist("plan", status.Order{Verb: "renting/on", Amount: "50 EUR", Renting: &operations.RentingSettings{MaxMachines: 1, Types: []string{"1H100.80S.30V"}}})
		p.commit(&jobs.Submit{ID: jobs.ID{User: p.owner.user, Prompt: "waiting"}, BodyHash: "h", Body: comfy.Pack([]byte(`{"prompt":{}}`))})
		p.teachOnTheStandby()
		verda.requests.Store(0)
		p.returnServer()
		p.await(condition.Superseded, true)
		time.Sleep(2 * time.Minute)
		if n, rented := verda.requests.Load(), account.Instances(); n > 0 || len(rented) > 0 {
			p.t.Fatalf("it sent Verda %d requests, and rented %d machines", n, len(rented))
		}
		p.post("plan", status.Order{Verb: "renting/rent"}, false, "read-only")
		p.admin("takeover/continue", object{})
		until(p.t, "a machine for the waiting job", func() bool { return len(account.Instances()) == 1 })
	})
	withVirtualPair(t, "wakes nothing for a class until it continues", func(p *serverPair) {
		platform := &countingTransport{RoundTripper: verdamock.New(verdamock.Config{})}
		http.DefaultTransport.(*http.Transport).RegisterProtocol("https", platform)
		begins := time.Now().Add(time.Minute)
		p.insist("plan", status.Order{Verb: "timetable/day", At: begins.UnixMilli(), Until: begins.Add(time.Hour).UnixMilli(), N: 1})
		time.Sleep(70 * time.Second)
		p.teachOnTheStandby()
		p.base.Wake, p.base.WakeReplicas = "https://wake.invalid/", 1
		p.returnServer()
		p.await(condition.Superseded, true)
		time.Sleep(time.Minute)
		if n := platform.requests.Load(); n > 0 {
			p.t.Fatalf("it asked for a machine %d times", n)
		}
		p.admin("takeover/continue", object{})
		until(p.t, "a request for a machine", func() bool { return platform.requests.Load() > 0 })
	})
	withVirtualPair(t, "is held by the standby whose backup it was restored from", func(p *serverPair) {
		p.kill(p.server)
		p.takeOver()
		p.kit = p.post("backups/kit", object{"replace": true}, true, "").Kit // It opens none of the server's backups.
		p.backUpNow()
		p.kill(p.mac)
		p.fabric.Remove(p.server.id)
		p.server.id += "-new"
		p.restoreAs(p.server)
		p.use(p.server)
		time.Sleep(time.Minute)
		if mac, _ := p.tables().Node(cluster.NodeID(p.mac.id)); mac.Left > 0 {
			p.t.Error("the restore removed the sleeping standby")
		}
		p.boot(p.mac)
		p.awaitSync()
		p.teachOnTheStandby()
		p.returnServer()
		p.wantSaving(false)
	})
	withVirtualPair(t, "is held even if it stores no files", func(p *serverPair) {
		p.teachOnTheStandby()
		p.base.Roles = []cluster.Role{cluster.Queue}
		p.returnServer()
		p.await(condition.Superseded, true)
	})
	withVirtualPair(t, "serves until the backups can be read", func(p *serverPair) {
		p.teachOnTheStandby()
		p.must(os.Rename(p.folder, p.folder+"-away"))
		p.returnServer()
		p.wantSaving(true)
		p.must(os.Rename(p.folder+"-away", p.folder))
		p.await(condition.Superseded, true)
		p.wantSaving(false)
	})
	withVirtualPair(t, "only warns of a trial restore", func(p *serverPair) {
		tailnet, trial := p.fabric, &pairedServer{name: "trial", id: "id-trial"}
		p.fabric = tailnettest.New()
		p.restoreAs(trial)
		p.await(condition.OtherCopy, true)
		p.kill(trial)
		p.fabric = tailnet
		p.wantSaving(true)
		p.admin("takeover/continue", object{})
		p.await(condition.OtherCopy, false)
		p.awaitSync()
	})
}
