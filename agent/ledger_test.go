package agent_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/internal/salvage"
	"github.com/ahelme/comfyume/agent/internal/salvage/rows"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/cluster/status"
)

// write is one acknowledged change.
type write struct {
	subject
	number          int64
	value, take, id string
	name            string // part of its name in a report
	removes, edits  *write
}

type subject struct {
	who        *participant
	kind, item string
}

// writeLog is the writes in one history, in order.
type writeLog []*write

func (h writeLog) last(s subject) *write {
	for _, w := range slices.Backward(h) {
		if w.subject == s {
			return w
		}
	}
	return nil
}

func (h writeLog) hasTake(w *write) bool {
	last := h.last(subject{w.who, "take", w.take})
	return w.take == "" || last != nil && last.removes == nil
}

// cuts reports whether s is a take that has been added to a cut.
func (h writeLog) cuts(s subject) bool {
	return s.kind == "take" && h.last(subject{s.who, "cut", s.item}) != nil
}

// ledger records what each history acknowledged, and compares that with what recovery leaves.
type ledger struct {
	*serverPair
	random               *rand.Rand
	rules                map[string]recoveryRule
	kinds                []string
	writes, acknowledged int64
	current              writeLog
	abandoned            []writeLog       // those that survive on a disk or in a backup, and haven't been recovered
	merged               map[subject]bool // changed in both, so there is no single value to follow
}

func (l *ledger) chance(what string) bool {
	l.t.Helper()
	happens := l.random.IntN(2) == 0
	if happens {
		l.t.Log(what)
	}
	return happens
}

// work adds random writes to the history of the server in use.
func (l *ledger) work(h writeLog) writeLog {
	h = slices.Clone(h)
	inherited := len(h)
	for range 5 + l.random.IntN(15) {
		l.writes++
		who, kind := []*participant{l.owner, l.classmate}[l.random.IntN(2)], l.kinds[l.random.IntN(len(l.kinds))]
		w, rule := &write{subject: subject{who, kind, ""}, number: l.writes, value: fmt.Sprintf("write-%04d", l.writes)}, l.rules[kind]
		pick := func(kind string, suits func(*write) bool) *write {
			for _, i := range l.random.Perm(len(h)) {
				if w := h[i]; w.who == who && w.kind == kind && w.removes == nil && h.last(w.subject) == w && !l.merged[w.subject] && h.hasTake(w) && suits(w) {
					return w
				}
			}
			return nil
		}
		old := pick(kind, func(w *write) bool { return kind != "take" || w.number%2 == 0 && !h.cuts(w.subject) })
		switch choice := l.random.IntN(3); {
		case old != nil && rule.remove != nil && choice == 0:
			rule.remove(who, old)
			w.subject, w.name, w.removes = old.subject, old.name, old
			h = append(h, w)
			continue
		case old != nil && rule.edit != nil && choice == 1:
			w.subject, w.id, w.edits = old.subject, old.id, old
			rule.edit(who, w)
			h = append(h, w)
			continue
		}
		switch rule.items {
		case newItem:
			w.item = w.value
		case fewItems:
			w.item = fmt.Sprint("item", l.random.IntN(3))
			w.name = w.item
		case anyTake, keptTake:
			take := pick("take", func(w *write) bool { return rule.items == anyTake || w.number%2 != 0 })
			if take == nil || kind == "star" && h.last(subject{who, kind, take.item}) != nil { // A second star is no change.
				continue
			}
			w.item, w.take, w.name = take.item, take.item, take.name
		}
		rule.write(who, w)
		if kind == "take" {
			w.name = who.takeOf(w.item).File.Name
		}
		h = append(h, w)
	}
	l.acknowledged += int64(len(h) - inherited)
	return h
}

// contents describes everyone's work.
func (p *serverPair) contents() rows.Keys { return rows.Unpack(rows.Fingerprints(p.tables(), nil)) }

// audiences describes who can see each share.
func (p *serverPair) audiences() (text string) {
	for _, s := range slices.Concat(p.owner.ownShares(), p.classmate.ownShares()) {
		if !s.To.Empty() {
			text += fmt.Sprintln(s.ID, s.File, s.To, s.Workflow)
		}
	}
	return text
}

func (p *serverPair) recoverFrom(source admin.Left, options object) *salvage.Report {
	p.t.Helper()
	options["name"], options["server"] = source.Name, source.Server
	if source.Backup {
		options["kit"] = []byte(p.kit)
	}
	var reply admin.Left
	p.decode(p.admin("recovery", options), &reply)
	n, _ := p.agent.Storage()
	p.must(n.Core.CaughtUp(p.t.Context()))
	return reply.Report
}

func (p *serverPair) sources() []admin.Left {
	var list admin.LeftBehind
	p.get(p.site+"/api/recovery", "token", &list)
	return list.Left
}

// recoverAll follows the dashboard's warning, if there is one, and returns what the reports only listed.
func (p *serverPair) recoverAll() (listed []salvage.Item) {
	p.t.Helper()
	p.toldOfVersions, p.uncertain = map[cluster.User]bool{}, false
	if !p.shows(condition.WorkToSalvage) {
		return nil
	}
	audiences, sources := p.audiences(), p.sources()
	for _, source := range sources {
		report := p.recoverFrom(source, object{"queue_jobs": true})
		p.uncertain = p.uncertain || report.Uncertain
		if listed = append(listed, report.Listed...); len(report.Failed) > 0 || report.Uncertain && !p.mayBeUncertain {
			p.t.Fatalf("%s: failed %v, uncertain %t", source.Name, report.Failed, report.Uncertain)
		}
		for _, item := range report.Recovered {
			if strings.Contains(item.Note, "other edits and cuts are under Earlier versions") {
				p.toldOfVersions[item.User] = true
			}
		}
		p.recovered = append(p.recovered, source)
	}
	p.wantNothingToRecover()
	if now := p.audiences(); now != audiences {
		p.t.Errorf("recovery changed the audiences from\n%s to\n%s", audiences, now)
	}
	p.await(condition.WorkToSalvage, false)
	return listed
}

func (p *serverPair) wantNothingToRecover() {
	p.t.Helper()
	before := p.contents()
	for _, source := range p.recovered {
		if again := p.recoverFrom(source, object{"queue_jobs": true}); len(again.Recovered) > 0 || p.virtual && !maps.Equal(before, p.contents()) {
			p.t.Errorf("recovering %s again changed the workshop: %v", source.Name, again.Recovered)
		}
	}
}

// audit recovers, checks every item, and continues with the merged history.
func (l *ledger) audit() {
	time.Sleep(12 * time.Second) // for the warning
	listed, histories := l.recoverAll(), append([]writeLog{l.current}, l.abandoned...)
	heads, subjects := map[subject][]*write{}, []subject{} // the writes that no history has overwritten
	for _, w := range slices.Concat(histories...) {
		overwritten := func(h writeLog) bool { return slices.Contains(h, w) && (h.last(w.subject) != w || !h.hasTake(w)) }
		if !l.merged[w.subject] && !slices.ContainsFunc(histories, overwritten) && !slices.Contains(heads[w.subject], w) {
			heads[w.subject] = append(heads[w.subject], w)
		}
		if !slices.Contains(subjects, w.subject) {
			subjects = append(subjects, w.subject)
		}
	}
	next := slices.Clone(l.current)
	for _, s := range subjects {
		rule := l.rules[s.kind]
		cutThere := slices.ContainsFunc(l.abandoned, func(h writeLog) bool { return h.cuts(s) })
		for _, w := range heads[s] {
			named := slices.ContainsFunc(listed, func(i salvage.Item) bool {
				return i.Kind == rule.named && i.User == s.who.user && strings.Contains(i.Name, w.name)
			})
			own, contested := slices.Contains(l.current, w), len(heads[s]) > 1 || w.removes != nil && cutThere
			switch {
			case w.removes != nil:
				remains := !contested && rule.present(s.who, w.removes)
				if remains && l.uncertain {
					contested = true
				} else if remains && own {
					l.t.Errorf("%s's deleted %s returned: %s", s.who.label, s.kind, w.removes.value)
				} else if remains && !named && (rule.inVersion == nil || !l.toldOfVersions[s.who.user]) {
					l.t.Errorf("the deletion of %s's %s was neither applied nor named: %s", s.who.label, s.kind, w.removes.value)
				}
				contested = contested || !own
			case rule.present(s.who, w):
				if !own {
					next = append(next, w)
				}
				if !own && rule.listed {
					l.t.Errorf("%s's %s was applied", s.who.label, s.kind)
				}
			case !own && w.edits != nil && l.toldOfVersions[s.who.user] && rule.inVersion(s.who, w):
				contested = true
			case own || !named || !rule.listed && !contested && !l.uncertain && len(l.abandoned) == 1 && l.current.hasTake(w):
				l.t.Errorf("%s's %s is missing: %s (own %t, contested %t, named %t)", s.who.label, s.kind, w.value, own, contested, named)
			default:
				contested = contested || l.uncertain
			}
			l.merged[s] = l.merged[s] || contested
		}
	}
	for _, p := range []*participant{l.owner, l.classmate} {
		if cuts := l.encode(p.cuts()); strings.Contains(cuts, `"gap":true`) {
			l.t.Errorf("%s's cut has a gap: %s", p.label, cuts)
		}
		for _, s := range p.ownShares() {
			if slices.ContainsFunc(s.Comments, func(c sharing.Comment) bool { return c.To.Class || c.To.Instructor || len(c.To.People) > 1 }) {
				l.t.Errorf("a comment's audience was widened: %+v", s)
			}
		}
	}
	l.current, l.abandoned, l.mayBeUncertain = l.work(next), nil, false
	l.wantNothingToRecover() // even after recovered items were edited or deleted
	l.recovered = nil
}

// outage starts and ends with the main server leading, and the standby up to date.
func (l *ledger) outage() {
	l.current = l.work(l.current)
	l.awaitSync()
	server, backedUp := l.current, writeLog(nil)
	stale, partitioned := l.random.IntN(4) > 0, l.chance("a partition")
	if partitioned {
		l.fabric.Cut(l.server.id, l.mac.id)
	} else if stale {
		l.kill(l.mac)
	}
	if stale {
		if server = l.work(server); l.chance("a backup that the standby lacks") {
			time.Sleep(time.Second)
			l.backUpNow()
			backedUp, server = server, l.work(server)
			if partitioned { // It keeps running, so an automatic backup could add these writes at any time.
				time.Sleep(time.Second)
				l.backUpNow()
				backedUp = server
			}
		}
	}
	lost := !partitioned && len(l.abandoned) == 0 && l.chance("the server is lost") // Its archives would be lost too.
	if !partitioned {
		l.kill(l.server)
	}
	if l.mac.running == nil {
		l.boot(l.mac)
	}
	if risk := l.takeOver(); backedUp != nil && !strings.Contains(risk, "newer than") {
		l.t.Errorf("Take over says %q", risk)
	}
	l.current = l.work(l.current)
	recoveredEarly := backedUp != nil && len(l.abandoned) == 0 && l.chance("the backup is recovered first")
	if backedUp != nil && (lost || recoveredEarly) {
		l.abandoned = append(l.abandoned, backedUp)
	}
	if recoveredEarly {
		l.await(condition.WorkToSalvage, true)
		l.audit()
	}
	if lost {
		l.replaceServer()
	} else {
		l.bringServerBack(server, !recoveredEarly)
	}
	l.fabric.HealAll()
	if l.mac.running == nil {
		l.boot(l.mac)
	}
	if l.awaitSync(); l.mac.leads() {
		l.handBack()
	}
	l.use(l.server)
}

func (l *ledger) replaceServer() {
	l.fabric.Remove(l.server.id)
	l.server.id += "-new"
	if !l.chance("the standby sleeps during the restore") {
		l.restoreAs(l.server)
		return
	}
	time.Sleep(20 * time.Second) // for its first automatic backup
	l.backUpNow()
	l.abandoned = append(l.abandoned, l.work(l.current))
	l.kill(l.mac)
	l.restoreAs(l.server)
	l.use(l.server)
	l.current = l.work(l.current)
}

func (l *ledger) bringServerBack(server writeLog, mayContinue bool) {
	if l.chance("the standby sleeps") {
		l.kill(l.mac)
	}
	if l.server.running == nil && l.mac.running == nil && l.chance("the backups are unreachable") {
		l.must(os.Rename(l.folder, l.folder+"-away"))
		l.boot(l.server)
		l.use(l.server)
		server = l.work(server)
		l.must(os.Rename(l.folder+"-away", l.folder))
	} else if l.server.running == nil {
		l.boot(l.server)
	}
	if l.mac.running == nil && mayContinue && l.chance("Continue here") {
		l.use(l.server)
		l.await(condition.Superseded, true)
		l.admin("takeover/continue", object{})
		server, l.current = l.current, l.work(server)
	}
	l.abandoned = append(l.abandoned, server)
}

// tokenTransport sends API tokens in place of passwords, which every restarted server would hash again.
type tokenTransport struct {
	http.RoundTripper
	tokens map[string]string
}

func (t tokenTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if name, _, ok := r.BasicAuth(); ok {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+t.tokens[name])
	}
	return t.RoundTripper.RoundTrip(r)
}

func (p *serverPair) useTokens() {
	tokens := map[string]string{}
	for _, person := range []*participant{p.owner, p.classmate, p.peer()} {
		var pass status.Pass
		p.decode(p.admin("token", object{"user": person.user}), &pass)
		tokens[string(person.user)] = pass.Text
	}
	http.DefaultTransport = tokenTransport{http.DefaultTransport, tokens}
}

// TestLedgerOfTakeovers runs the seeds in COMFYUME_TEST_SEEDS, such as 1-100.
func TestLedgerOfTakeovers(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	rules, kinds := recoveryRules(), []string{"take", "take", "take", "cut", "second film"}
	for _, kind := range participantData() {
		if rule, ok := rules[kind.name]; !ok {
			t.Fatalf("add %q to recoveryRules", kind.name)
		} else if rule.write != nil {
			kinds = append(kinds, kind.name)
		}
	}
	var first, last uint64
	if _, err := fmt.Sscanf(cmp.Or(os.Getenv("COMFYUME_TEST_SEEDS"), "1-5"), "%d-%d", &first, &last); err != nil {
		t.Fatalf("COMFYUME_TEST_SEEDS must be a range, such as 1-100: %v", err)
	}
	for seed := first; seed <= last; seed++ {
		withVirtualPair(t, fmt.Sprint(seed), func(p *serverPair) {
			p.useTokens()
			l := &ledger{serverPair: p, random: rand.New(rand.NewPCG(seed, 0)), rules: rules, kinds: kinds, merged: map[subject]bool{}}
			for _, person := range []*participant{p.owner, p.classmate} {
				var film struct{ ID string }
				p.decode(person.post("/workshop/films", object{"title": "Advert"}), &film)
				person.secondFilm = film.ID
			}
			if l.random.IntN(4) == 0 {
				p.owner.enlargeFilm()
			}
			l.current = l.work(nil)
			faults := []func(){l.outage, l.goBack, l.useOldRelease, l.runStaleCopy, l.loseStandbyAfterBackup}
			l.jumpClock()
			faults[seed%uint64(len(faults))]()
			if l.chance("a second fault") {
				next := l.random.IntN(len(faults))
				if next != 0 || !l.chance("recovery is postponed") { // A rollback would take the server's own archives with it.
					l.audit()
				}
				l.jumpClock()
				faults[next]()
			}
			l.audit()
			l.t.Logf("acknowledged %d writes", l.acknowledged)
		})
	}
}
