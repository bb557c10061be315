package agent_test

import (
	"bytes"
	"cmp"
	"fmt"
	"image"
	"image/png"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/salvage"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/comfy"
)

// recoveryRule says what Recover missing work does with a kind of data, and how the ledger writes it.
type recoveryRule struct {
	named   string // the kind of the report's lines about it
	listed  bool   // it is named, and never applied
	dropped string // why it is neither applied nor named

	items   itemSource
	write   func(p *participant, w *write) // nil if only TestParticipantDataAfterRecovery makes it
	remove  func(p *participant, w *write) // undoes an earlier write; may be nil
	present func(p *participant, w *write) bool

	// Shots have these too.
	edit      func(p *participant, w *write)
	inVersion func(p *participant, w *write) bool
}

// itemSource says which item a write changes.
type itemSource int

const (
	newItem itemSource = iota
	oneItem
	fewItems // both histories use the same names
	anyTake
	keptTake // one that the ledger never deletes
)

func (p *participant) takeOf(job string) listedTake {
	var list struct{ Takes []listedTake }
	p.decode(p.read("/workshop/takes"), &list)
	for _, take := range list.Takes {
		if take.Job == job {
			return take
		}
	}
	return listedTake{}
}

func (p *participant) imageOf(text string) []byte {
	var out bytes.Buffer
	pixels := image.NewGray(image.Rect(0, 0, 16, 16))
	copy(pixels.Pix, text)
	p.must(png.Encode(&out, pixels))
	return out.Bytes()
}

// finishJob commits what a GPU would, so both histories give their takes the same file names.
func finishJob(p *participant, w *write) {
	n, _ := p.agent.Storage()
	ref, size, err := n.Blobs.Put(p.t.Context(), bytes.NewReader(p.imageOf(w.value)), -1)
	p.must(err)
	history, _, err := n.Blobs.Put(p.t.Context(), bytes.NewReader(comfy.Pack(fmt.Appendf(nil, `{"prompt":[1,%q,{},{},[]],"outputs":{}}`, w.item))), -1)
	p.must(err)
	lease := jobs.Lease{Job: jobs.ID{User: p.user, Prompt: w.item}, Worker: "gpu/0", Epoch: 1}
	output := files.NewOutput{Item: "9/images/0", Area: files.Output, Name: "take_00001_.png", Ref: ref, Size: size}
	_, err = n.Core.Propose.Propose(p.t.Context(),
		&jobs.Submit{ID: lease.Job, BodyHash: w.item, Body: comfy.Pack([]byte(`{"prompt":{}}`)), WorkflowID: "scene"}, &jobs.Assign{Lease: lease}, &jobs.Started{Lease: lease},
		&files.PutOutputs{User: p.user, Prompt: w.item, Worker: lease.Worker, Epoch: 1, Outputs: []files.NewOutput{output}},
		&jobs.Finish{Lease: lease, State: jobs.Done, History: history, Outputs: 1})
	p.must(err)
}

func workflowRule(folder string, padding int) recoveryRule {
	address := func(name string) string { return "/userdata/" + url.PathEscape(folder+"/"+name) }
	return recoveryRule{
		named: salvage.KindDocument, items: fewItems,
		write: func(p *participant, w *write) {
			p.post(address(w.item+".json"), object{"note": w.value, "padding": strings.Repeat("x", padding)})
		},
		remove: func(p *participant, w *write) { p.send(http.MethodDelete, address(w.item+".json"), nil) },
		present: func(p *participant, w *write) bool {
			var names []string
			if raw := p.read("/userdata?dir=" + folder); raw != nil {
				p.decode(raw, &names)
			}
			return slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, w.item) && p.sees(address(name), w.value) })
		},
	}
}

func shotRule(film func(*participant) string) recoveryRule {
	return recoveryRule{
		write: func(p *participant, w *write) { w.id = p.addShot(film(p), w.value) },
		remove: func(p *participant, w *write) {
			p.post("/workshop/film/shot?film="+film(p), object{"id": w.id, "delete": true})
		},
		present: func(p *participant, w *write) bool { return p.sees("/workshop/film?film="+film(p), w.value) },
		edit: func(p *participant, w *write) {
			p.post("/workshop/film/shot?film="+film(p), object{"id": w.id, "title": w.value, "prompt": w.value})
		},
		inVersion: func(p *participant, w *write) bool { // A version only shows its prompts once it is restored.
			var docs []files.Doc
			p.tables().Files(func(t *files.Table) { docs = t.Docs(p.user, ".workshop") })
			return p.versionHas(film(p), "backup", w.id) && slices.ContainsFunc(docs, func(d files.Doc) bool {
				original, _ := files.CopyOf(d.Path)
				return original == files.FilmsPath && p.sees("/userdata/"+url.PathEscape(d.Path), w.value)
			})
		},
	}
}

// cuts returns the second film's cut and its earlier versions.
func (p *participant) cuts() (all []savedCut) {
	var earlier struct{ Versions []struct{ ID, Reason string } }
	p.decode(p.read("/workshop/cut?versions=1&film="+p.secondFilm), &earlier)
	for _, v := range append(earlier.Versions, struct{ ID, Reason string }{}) {
		var c savedCut
		p.decode(p.read("/workshop/cut?film="+p.secondFilm+"&version="+v.ID), &c)
		all = append(all, c)
	}
	return all
}

func (p *participant) ownShares() (shares []sharing.Share) {
	p.tables().Sharing(func(t *sharing.Table, _ *files.Table) { shares = t.Snapshot().Shares })
	return slices.DeleteFunc(shares, func(s sharing.Share) bool { return s.Owner != p.user })
}

// commentAddress returns "" if the owner can't read the comment.
func (p *participant) commentAddress(text string) string {
	for _, s := range p.ownShares() {
		for _, c := range s.Comments {
			if address := fmt.Sprintf("/workshop/shared/%d/comments", s.ID); c.Text == text && p.sees(address, text) {
				return fmt.Sprint(address, "/", c.ID)
			}
		}
	}
	return ""
}

// recoveryRules has a rule for each kind in participantData.
func recoveryRules() map[string]recoveryRule {
	rules := map[string]recoveryRule{
		"saved workflow":         workflowRule("workflows", 0),
		"large workflow":         workflowRule("large", files.MaxInline),
		"film and its shot list": shotRule(func(*participant) string { return "" }),
		"second film":            shotRule(func(p *participant) string { return p.secondFilm }),
		"ComfyUI settings": {
			named: "ComfyUI setting", items: fewItems,
			write:   func(p *participant, w *write) { p.post("/settings", object{w.item: w.value}) },
			present: func(p *participant, w *write) bool { return p.sees("/settings", w.value) },
		},
		"upload": {
			write: func(p *participant, w *write) { p.upload("", "notes.txt", []byte(w.value)) },
			present: func(p *participant, w *write) bool {
				var all []files.File
				p.tables().Files(func(t *files.Table) { all = t.Files(p.user, files.Input) })
				return slices.ContainsFunc(all, func(f files.File) bool {
					return p.sees("/view?"+url.Values{"type": {"input"}, "subfolder": {f.Place.Subfolder}, "filename": {f.Place.Name}}.Encode(), w.value)
				})
			},
		},
		"take": {
			named: salvage.KindFile, write: finishJob,
			remove: func(p *participant, w *write) {
				p.post("/workshop/takes/remove", object{"ids": []string{p.takeOf(w.item).ID}})
			},
			present: func(p *participant, w *write) bool {
				return bytes.Equal(p.content(p.takeOf(w.item)), p.imageOf(w.value))
			},
		},
		"star": {
			named: "star or rejection", items: keptTake,
			write: func(p *participant, w *write) {
				p.post("/workshop/takes/mark", object{"ids": []string{p.takeOf(w.take).ID}, "mark": "star"})
			},
			remove: func(p *participant, w *write) {
				p.post("/workshop/takes/mark", object{"ids": []string{p.takeOf(w.take).ID}, "mark": ""})
			},
			present: func(p *participant, w *write) bool { return p.takeOf(w.take).Mark == "star" },
		},
		"note": {
			named: "note", items: anyTake,
			write: func(p *participant, w *write) {
				p.post("/workshop/takes/note", object{"id": p.takeOf(w.take).ID, "note": w.value})
			},
			remove: func(p *participant, w *write) {
				p.post("/workshop/takes/note", object{"id": p.takeOf(w.take).ID, "note": ""})
			},
			present: func(p *participant, w *write) bool { return strings.Contains(p.takeOf(w.take).Note, w.value) },
		},
		"shot": {
			named: "take's shot", items: keptTake,
			write: func(p *participant, w *write) {
				p.post("/workshop/takes/move", object{"ids": []string{p.takeOf(w.take).ID}, "title": w.value})
			},
			present: func(p *participant, w *write) bool { return p.takeOf(w.take).ShotTitle == w.value },
		},
		"cut": {
			items: anyTake,
			write: func(p *participant, w *write) {
				p.post("/workshop/cut/add?film="+p.secondFilm, object{"ids": []string{p.takeOf(w.take).ID}})
			},
			present: func(p *participant, w *write) bool {
				return strings.Contains(p.encode(p.cuts()), `"id":"`+p.takeOf(w.take).ID+`"`)
			},
		},
		"comment on their take": {
			named: "comment", items: anyTake,
			write: func(p *participant, w *write) {
				w.item = w.value
				share := p.shareTake(p.takeOf(w.take).ID, object{"people": []cluster.User{p.peer().user}, "title": "Feedback"})
				p.peer().post("/workshop/shared/"+share+"/comments", object{"text": w.value})
				if w.number%2 == 0 {
					p.post("/workshop/shared/"+share+"/withdraw", object{})
				} else {
					p.shareTake(p.takeOf(w.take).ID, object{"class": true, "title": "For everyone"})
				}
			},
			remove:  func(p *participant, w *write) { p.post(p.commentAddress(w.value)+"/remove", object{}) },
			present: func(p *participant, w *write) bool { return p.commentAddress(w.value) != "" },
		},
		"display name": {
			named: "display name", listed: true, items: oneItem,
			write:   func(p *participant, w *write) { p.admin("rename", object{"user": p.user, "title": w.value}) },
			present: func(p *participant, w *write) bool { return p.sees("/workshop/class", w.value) },
		},
		"job limit": {
			named: "limits", listed: true, items: oneItem,
			write: func(p *participant, w *write) {
				p.act(status.Action{Verb: status.SetQuota, User: p.user, Queued: w.number})
			},
			present: func(p *participant, w *write) bool { return p.tables().Settings().Quota(p.user).Queued == w.number },
		},
		"unfinished upload": {dropped: "it was never acknowledged"},
		"deleted take":      {dropped: "it was deleted"},
		"activity log":      {dropped: "it isn't anyone's work"},
		"fair-share usage":  {dropped: "it isn't anyone's work"},
		"password":          {}, // These two don't change after the fork.
		"browser session":   {},
	}
	for _, name := range []string{
		"temporary file", "own model", "take's workflow", "job history", "failed job", "extracted frame's source", "reference", "rendered cut",
		"comment on a classmate's take", "copy of a classmate's take, and its maker", "waiting job",
	} {
		rules[name] = recoveryRule{}
	}
	for named, names := range map[string][]string{
		"cards, tokens and sign-outs": {"sign-in card", "API token"},
		"share":                       {"share", "access to a classmate's take"},
		"message":                     {"message", "group message"},
		"handout":                     {"handout", "group handout", "record of opening a handout"},
		"workspace viewing":           {"consent to viewing", "record of being viewed"},
		"node pack":                   {"node pack request"},
		"limits":                      {"storage quota"},
		"":                            {"raised hand", "model request", "costs", "overnight render", "priority", "pause"},
	} {
		for _, name := range names {
			rules[name] = recoveryRule{named: cmp.Or(named, name), listed: true}
		}
	}
	return rules
}

// TestParticipantDataAfterRecovery creates every kind while the standby sleeps, and then loses the server.
func TestParticipantDataAfterRecovery(t *testing.T) {
	t.Parallel()
	p := &serverPair{class: newClass(t), test: t}
	p.setUp()
	p.kill(p.mac)
	cfg := p.config(t)
	cfg.Dev, cfg.Hostname, cfg.Roles, cfg.ComfyUIURLs = false, "gpu", []cluster.Role{cluster.GPU}, []string{"sketch"}
	cfg.Vote, cfg.Profile, cfg.Joined = consensus.VoteAuto, consensus.WAN, p.fabric.Join("id-gpu", "gpu", cfg.Tag())
	gpu := start(t, cfg)
	p.createData()
	gpu.stop()
	p.backUpNow()
	p.kill(p.server)
	p.boot(p.mac)
	p.takeOver()
	p.await(condition.WorkToSalvage, true)
	listed := p.recoverAll()
	for _, s := range p.peer().ownShares() { // Recovered shares have new IDs.
		if s.Title == "For "+p.owner.label {
			p.owner.peerShare = fmt.Sprint(s.ID)
		}
	}
	for _, kind := range participantData() {
		switch rule := recoveryRules()[kind.name]; {
		case rule.dropped != "":
		case kind.present(p.owner) == rule.listed:
			t.Errorf("%s: present is %t", kind.name, rule.listed)
		case rule.listed && !slices.ContainsFunc(listed, func(i salvage.Item) bool { return i.Kind == rule.named }):
			t.Errorf("%s isn't named in %v", kind.name, listed)
		}
	}
}
