package agent_test

import (
	"bytes"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/tailnet/tailnettest"
)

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
