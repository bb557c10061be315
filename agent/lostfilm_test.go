package agent_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/state"
)

// versionHas reports whether one of a film's earlier versions shows text.
func (p *participant) versionHas(film, reason, text string) bool {
	p.t.Helper()
	var earlier struct{ Versions []struct{ ID, Reason string } }
	p.decode(p.read("/workshop/cut?versions=1&film="+film), &earlier)
	return slices.ContainsFunc(earlier.Versions, func(v struct{ ID, Reason string }) bool {
		return v.Reason == reason && p.sees("/workshop/cut?film="+film+"&version="+v.ID, text)
	})
}

func (p *participant) addShot(film, prompt string) (id string) {
	p.t.Helper()
	var reply struct{ Added []string }
	p.decode(p.post("/workshop/film/shots?film="+film, object{"shots": []object{{"prompt": prompt}}}), &reply)
	return reply.Added[0]
}

// enlargeFilm makes a participant's films too large for the log.
func (p *participant) enlargeFilm() {
	for range 3 {
		p.post("/workshop/film/shots", object{"shots": slices.Repeat([]object{{"prompt": strings.Repeat("long ", 1500)}}, 12)})
	}
}

func (p *participant) shotCount() int {
	var film struct{ Shots []object }
	p.decode(p.read("/workshop/film"), &film)
	return len(film.Shots)
}

func TestLostFilm(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	withVirtualPair(t, "opens and is restored", func(p *serverPair) {
		both := []*participant{p.owner, p.classmate}
		for _, person := range both {
			person.enlargeFilm()
		}
		p.backUpNow()
		standby, _ := p.mac.agent.Storage()
		standby.Blobs.Refuse(cluster.Errorf(cluster.NoSpace, "full"))
		for _, person := range both {
			person.addShot("", "only on the server")
		}
		p.kill(p.server)
		standby.Blobs.Refuse(nil)
		p.takeOver()
		if code, reply := p.owner.try(http.MethodPost, "/workshop/film", object{"title": "Empty"}); code != http.StatusServiceUnavailable {
			p.t.Fatalf("overwriting an unreachable film: %d %s", code, reply)
		}
		p.commit(&state.LeaveNode{ID: cluster.NodeID(p.server.id)})
		p.await(condition.FilesLost, true)
		p.owner.addShot("", "meanwhile")
		p.backUpNow()
		for _, person := range both {
			before := person.shotCount()
			if before > 1 || !person.sees("/workshop/class", "shot lists and cuts") {
				p.t.Errorf("%s has %d shots, and is told %s", person.label, before, person.read("/workshop/class"))
			}
			for range 2 {
				p.restoreFiles(person, "")
				if got := person.shotCount(); got != before+36 || person.sees("/workshop/class", "shot lists and cuts") {
					p.t.Errorf("%s has %d shots, want %d and no loss", person.label, got, before+36)
				}
			}
		}

		tidy := p.peer()
		first := tidy.addShot("", "first draft")
		p.backUpNow()
		tidy.post("/workshop/film/shot", object{"id": first, "delete": true})
		tidy.addShot("", "second draft")
		p.restoreFiles(tidy, "")
		if tidy.shotCount() != 1 || !tidy.versionHas("", "backup", first) {
			p.t.Errorf("restoring an existing film left %s", tidy.read("/workshop/film"))
		}
	})
}
