package gateway_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/race"
)

// class says to whom a route answers what.
type class int

const (
	unclassified class = iota
	own                // the caller's things, and nobody else's
	acts               // changes the caller's things, and nobody else's
	shared             // the same for everybody who is signed in
	refused            // nobody, and everybody alike
	free               // needs no sign-in and names nobody
	desk               // the instructor only
)

// rule is the class of a route, and where an owner finds something of theirs.
type rule struct {
	class class
	finds func(b belongings) []string
}

// law is what every route must be. A route that stands not in it fails the test:
// who adds one says here whose it is.
var law = map[string]rule{
	"GET /": {shared, nil}, "GET /ws": {shared, nil}, "GET /{rest...}": {shared, nil}, "GET /favicon.ico": {shared, nil},
	"GET /user.css": {own, at("/user.css", "/api/user.css")},
	"GET /users":    {shared, nil}, "POST /users": {refused, nil},
	"GET /system_stats": {shared, nil}, "GET /features": {shared, nil},

	"GET /settings":      {own, at("/api/settings")},
	"GET /settings/{id}": {own, func(b belongings) []string { return []string{"/api/settings/" + b.setting} }},
	"POST /settings":     {acts, nil}, "POST /settings/{id}": {acts, nil},

	"GET /userdata":         {own, at("/api/userdata?dir=workflows&recurse=true&full_info=true", "/userdata?dir=workflows&split=true&recurse=true")},
	"GET /v2/userdata":      {own, at("/api/v2/userdata", "/v2/userdata?path=workflows")},
	"GET /userdata/{file}":  {own, func(b belongings) []string { return []string{"/api/userdata/workflows%2F" + b.doc} }},
	"POST /userdata/{file}": {acts, nil}, "DELETE /userdata/{file}": {acts, nil}, "POST /userdata/{file}/move/{dest}": {acts, nil},

	"GET /prompt": {own, at("/api/prompt")}, "POST /prompt": {acts, nil},
	"GET /queue": {own, at("/api/queue")}, "POST /queue": {acts, nil}, "POST /interrupt": {acts, nil}, "POST /free": {acts, nil},
	"GET /history": {own, at("/api/history", "/history?max_items=9&offset=0")}, "POST /history": {acts, nil},
	"GET /history/{id}": {own, func(b belongings) []string { return []string{"/api/history/" + b.ended} }},
	"GET /jobs": {own, func(b belongings) []string {
		return []string{"/api/jobs", "/jobs?status=completed,in_progress,pending,failed,cancelled", "/api/jobs?workflow_id=" + b.wf}
	}},
	"GET /jobs/{id}": {own, func(b belongings) []string {
		return []string{"/api/jobs/" + b.ended, "/api/jobs/" + b.waiting, "/api/jobs/" + b.running}
	}},
	"POST /jobs/cancel": {acts, nil}, "POST /jobs/{id}/cancel": {acts, nil},

	"GET /view": {own, views}, "HEAD /view": {own, views},
	"POST /upload/image": {acts, nil}, "POST /upload/mask": {acts, nil},
	"GET /api/v2/jobs": {own, at("/api/v2/jobs")}, "POST /api/v2/jobs": {acts, nil}, "POST /api/v2/jobs/{id}/cancel": {acts, nil},
	"GET /api/v2/jobs/{id}":          {own, func(b belongings) []string { return []string{"/api/v2/jobs/" + b.ended, "/api/v2/jobs/" + b.running} }},
	"GET /api/v2/jobs/{id}/events":   {own, func(b belongings) []string { return []string{"/api/v2/jobs/" + b.ended + "/events"} }},
	"GET /api/v2/jobs/{id}/workflow": {own, func(b belongings) []string { return []string{"/api/v2/jobs/" + b.ended + "/workflow"} }},
	"POST /api/v2/assets":            {acts, nil}, "DELETE /api/v2/assets/{id}": {acts, nil}, "GET /api/v2/assets/by-hash/{hash}": {refused, nil},
	"GET /api/v2/assets/{id}":         {own, func(b belongings) []string { return []string{"/api/v2/assets/" + assetID(b.input)} }},
	"GET /api/v2/assets/{id}/content": {own, func(b belongings) []string { return []string{"/api/v2/assets/" + assetID(b.input) + "/content"} }},
	"GET /api/etn/image/{id}":         {own, func(b belongings) []string { return []string{"/api/etn/image/" + b.named} }}, "PUT /api/etn/image/{id}": {acts, nil},
	"GET /api/etn/model_info/{folder}": {shared, nil}, "GET /api/etn/languages": {shared, nil}, "POST /api/etn/workflow/{act}": {acts, nil}, "PUT /api/etn/upload/{folder}/{file}": {refused, nil},

	"GET /object_info": {own, at("/api/object_info")}, "GET /object_info/{class}": {own, at("/object_info/LoadImage", "/api/object_info/LoadFromOutput")},
	"GET /embeddings": {own, at("/embeddings")}, "GET /models": {shared, nil}, "GET /models/{folder}": {own, at("/models/checkpoints")},
	"GET /experiment/models": {shared, nil}, "GET /experiment/models/{folder}": {own, at("/experiment/models/checkpoints")}, "GET /experiment/models/preview/{rest...}": {shared, nil},
	"GET /view_metadata/{folder}": {shared, nil}, "GET /extensions": {shared, nil}, "GET /i18n": {shared, nil},
	"GET /global_subgraphs": {shared, nil}, "GET /global_subgraphs/{id}": {shared, nil}, "GET /node_replacements": {shared, nil}, "GET /default_workflow": {shared, nil},
	"GET /workflow_templates": {shared, nil}, "GET /api/workflow_templates/{pack}/{file}": {shared, nil}, "GET /templates/{file...}": {shared, nil}, "GET /docs/{file...}": {shared, nil}, "GET /workshop/templates": {shared, nil}, "GET /workshop/waiting": {own, at("/workshop/waiting")}, "GET /workshop/files": {own, at("/workshop/files")}, "POST /workshop/files": {acts, nil}, "POST /workshop/takes/mark": {acts, nil}, "POST /workshop/takes/note": {acts, nil}, "POST /workshop/takes/remove": {acts, nil}, "POST /workshop/takes/restore": {acts, nil}, "POST /workshop/takes/{take}/again": {acts, nil}, "GET /workshop/queue": {own, at("/api/workshop/queue")},
	"GET /workshop/templates/versions": {shared, nil}, "POST /workshop/repair": {acts, nil},

	"POST /workshop/takes/move": {acts, nil}, "POST /workshop/shots/rename": {acts, nil},

	"GET /workshop/failures": {own, at("/workshop/failures")}, "POST /workshop/queue/resume": {acts, nil}, "POST /workshop/failures/dismiss": {acts, nil}, "POST /workshop/failures/{id}/retry": {acts, nil},
	"POST /workshop/look": {acts, nil}, "GET /workshop/class": {own, at("/api/workshop/class")}, "POST /workshop/hand": {acts, nil}, "GET /workshop/": {own, at("/workshop/")}, "POST /workshop/": {acts, nil},

	"GET /workshop/takes/{take}":          {own, func(b belongings) []string { return []string{"/workshop/takes/" + b.take} }},
	"GET /workshop/takes/{take}/workflow": {own, func(b belongings) []string { return []string{"/workshop/takes/" + b.take + "/workflow"} }},

	"GET /workshop/takes/{take}/settings": {own, func(b belongings) []string { return []string{"/workshop/takes/" + b.take + "/settings"} }},
	"POST /workshop/capture/next":         {acts, nil}, "POST /workshop/capture": {acts, nil},
	"GET /workshop/new/templates": {shared, nil}, "POST /workshop/new": {acts, nil},
	"GET /workshop/new": {own, func(b belongings) []string {
		return []string{"/workshop/new?take=" + b.take, "/workshop/new?template=workflows/" + b.doc}
	}},
	"GET /workshop/film/destination": {own, func(b belongings) []string {
		return []string{"/workshop/film/destination?extra_data=" + encodeComponent(`{"workshop":{"shot":"`+b.wf+`"}}`)}
	}},
	"GET /workshop/new/workflows": {own, at("/workshop/new/workflows")}, "POST /workshop/films/open": {acts, nil},
	"GET /workshop/dailies": {own, at("/workshop/dailies")}, "POST /workshop/takes/{take}/daily": {acts, nil}, "POST /workshop/dailies/{id}/remove": {acts, nil},
	"POST /workshop/dailies/{id}/alone": {acts, nil},

	"POST /workshop/frames": {acts, nil}, // TestIsolationOfFrames names another participant's take and upload

	"GET /workshop/shared": {own, at("/workshop/shared")}, "GET /workshop/shared/{share}": {own, shareAt("")}, "GET /workshop/shared/{share}/media": {own, shareAt("/media")},
	"GET /workshop/shared/{share}/markers.edl": {own, shareAt("/markers.edl")}, "GET /workshop/shared/{share}/markers.csv": {own, shareAt("/markers.csv")},
	"GET /workshop/shared/{share}/comments": {own, shareAt("/comments")}, "POST /workshop/shared/{share}/comments": {acts, nil}, "POST /workshop/shared/{share}/comments/{comment}/remove": {acts, nil},
	"GET /workshop/takes/{take}/share":  {own, func(b belongings) []string { return []string{"/workshop/takes/" + b.take + "/share"} }},
	"POST /workshop/takes/{take}/share": {acts, nil}, "POST /workshop/shared/{share}/withdraw": {acts, nil}, "POST /workshop/shared/{share}/copy": {acts, nil}, "POST /workshop/shared/{share}/add": {acts, nil}, "POST /workshop/shared/{share}/read": {acts, nil},

	"GET /workshop/cut": {own, at("/workshop/cut")}, "POST /workshop/cut": {acts, nil}, "POST /workshop/cut/add": {acts, nil},
	"GET /workshop/film": {own, at("/workshop/film")}, "POST /workshop/film": {acts, nil}, "POST /workshop/film/list": {acts, nil},
	"POST /workshop/film/shots": {acts, nil}, "POST /workshop/film/shot": {acts, nil}, "POST /workshop/film/references": {acts, nil},
	"GET /workshop/films": {own, at("/workshop/films")}, "POST /workshop/films": {acts, nil}, "POST /workshop/films/delete": {acts, nil},
	"GET /workshop/cut/clips/{id}": {own, uploadedClip},
	"GET /workshop/dependents": {own, func(b belongings) []string {
		return []string{"/workshop/dependents", "/workshop/dependents?takes=" + b.take}
	}},

	"GET /workshop/uploads": {own, at("/workshop/uploads")}, "POST /workshop/uploads": {acts, nil}, "PUT /workshop/uploads/{id}": {acts, nil},
	"POST /workshop/uploads/{id}/finish": {acts, nil}, "POST /workshop/uploads/{id}/cancel": {acts, nil},

	"GET /workshop/models": {own, at("/workshop/models")}, "GET /workshop/models/licences": {own, at("/workshop/models/licences")},
	"GET /workshop/packs": {own, at("/workshop/packs")}, "POST /workshop/packs": {acts, nil}, "GET /workshop/agent/": {free, nil},
	"POST /workshop/models": {acts, nil}, "POST /workshop/models/ask": {acts, nil}, "POST /workshop/models/remove": {acts, nil},

	"GET /workshop/desk": {own, at("/workshop/desk")}, "GET /workshop/takes": {own, at("/workshop/takes")}, "GET /workshop/takes/home.zip": {own, at("/workshop/takes/home.zip")}, "GET /workshop/ui/{file...}": {shared, nil},
	"GET /workshop/cut/export.zip": {own, at("/workshop/cut/export.zip")},
	"GET /workshop/cut/render":     {own, at("/workshop/cut/render")}, "POST /workshop/cut/render": {acts, nil}, "POST /workshop/cut/render/cancel": {acts, nil},

	"GET /vhs/viewvideo": {own, clipAt("/vhs/viewvideo")}, "GET /viewvideo": {own, clipAt("/viewvideo")}, "GET /vhs/viewaudio": {own, clipAt("/vhs/viewaudio")},
	"GET /vhs/queryvideo": {own, clipAt("/vhs/queryvideo")}, "GET /vhs/getpath": {own, at("/api/vhs/getpath?path=input/")}, "GET /getpath": {own, at("/getpath?path=output/")},

	"GET /rgthree/api/{folder}": {own, at("/rgthree/api/checkpoints")}, "GET /rgthree/api/{folder}/info": {own, at("/rgthree/api/checkpoints/info")},
	"GET /rgthree/api/{folder}/info/refresh": {own, at("/rgthree/api/checkpoints/info/refresh")}, "GET /rgthree/api/{folder}/img": {shared, nil},
	"GET /rgthree/api/config": {shared, nil}, "GET /rgthree/api/print": {shared, nil}, "GET /rgthree/api/incompatible-extensions": {shared, nil},
	"GET /rgthree/logo.svg": {shared, nil}, "GET /rgthree/logo_markup.svg": {shared, nil},

	"GET /internal/logs": {shared, nil}, "GET /internal/logs/raw": {shared, nil}, "PATCH /internal/logs/subscribe": {acts, nil}, "GET /internal/folder_paths": {shared, nil},
	"GET /internal/files/{type}": {own, at("/internal/files/input", "/internal/files/output", "/internal/files/temp")},

	"GET /api/assets": {refused, nil}, "POST /api/assets": {refused, nil}, "GET /api/tags": {refused, nil},
	"GET /api/assets/{rest...}": {refused, nil}, "POST /api/assets/{rest...}": {refused, nil}, "HEAD /api/assets/{rest...}": {refused, nil},
	"PUT /api/assets/{rest...}": {refused, nil}, "PATCH /api/assets/{rest...}": {refused, nil}, "DELETE /api/assets/{rest...}": {refused, nil},
	"GET /manager/{rest...}": {refused, nil}, "POST /manager/{rest...}": {refused, nil}, "GET /v2/manager/{rest...}": {refused, nil}, "POST /v2/manager/{rest...}": {refused, nil},
	"GET /v2/customnode/{rest...}": {refused, nil}, "POST /v2/customnode/{rest...}": {refused, nil}, "GET /v2/snapshot/{rest...}": {refused, nil}, "POST /v2/snapshot/{rest...}": {refused, nil},
	"GET /customnode/{rest...}": {refused, nil}, "POST /customnode/{rest...}": {refused, nil}, "GET /snapshot/{rest...}": {refused, nil}, "POST /snapshot/{rest...}": {refused, nil},
	"GET /externalmodel/{rest...}": {refused, nil}, "POST /externalmodel/{rest...}": {refused, nil},

	"GET /workshop/probe/": {free, nil}, "POST /workshop/probe/": {free, nil},
	"GET /healthz": {free, nil}, "GET /health": {free, nil}, "GET /api/queue/status": {free, nil}, "GET /robots.txt": {free, nil},
	"GET /login": {free, nil}, "POST /login": {free, nil}, "GET /logout": {free, nil}, "POST /logout": {free, nil}, "GET /s/": {free, nil}, "GET /workshop/help": {free, nil},
	"GET /workshop/projector/": {free, nil}, // its playlist and clips are tried by TestIsolationOfTheProjector

	"GET /admin/{rest...}": {desk, nil}, "POST /admin/{rest...}": {desk, nil},
	"GET /look/{rest...}": {free, nil}, "POST /look/{rest...}": {free, nil}, // who has an address has signed in by it
}

// at is for things that stand at the same address for everybody.
func at(targets ...string) func(belongings) []string {
	return func(belongings) []string { return targets }
}

// shareAt addresses a take that its owner has shared with somebody else than the strangers.
func shareAt(suffix string) func(belongings) []string {
	return func(b belongings) []string { return []string{"/workshop/shared/" + b.share + suffix} }
}

// clipAt addresses an owner's uploaded video through one of VideoHelperSuite's routes.
func clipAt(route string) func(belongings) []string {
	return func(b belongings) []string {
		return []string{route + "?type=input&filename=" + b.named + ".mp4", "/api" + route + "?type=path&filename=input/" + b.named + ".mp4"}
	}
}

func views(b belongings) (out []string) {
	for area, name := range map[string]string{"input": b.input, "output": b.output, "temp": b.temp} {
		out = append(out, "/api/view?type="+area+"&filename="+name, "/view?filename="+name+"+["+area+"]")
	}
	slices.Sort(out)
	return out
}

// fill makes addresses of a pattern, with a person's names in its places.
func fill(pattern string, b belongings) []string {
	places := []struct {
		place string
		names []string
	}{
		{"{file}", []string{"workflows%2F" + b.doc, b.doc}},
		{"{dest}", []string{"workflows%2Fstolen.json"}},
		{"{id}", []string{b.ended, b.waiting, b.running, b.setting}},
		{"{take}", []string{b.take}},
		{"{share}", []string{cmp.Or(b.share, "0")}},
		{"{comment}", []string{cmp.Or(b.comment, "0")}},
		{"{folder}", []string{"checkpoints"}},
		{"{class}", []string{"LoadImage", "LoadFromOutput"}},
		{"{type}", []string{"input", "output", "temp"}},
		{"{pack}", []string{"workshop"}},
		{"{rest...}", []string{b.input, "", "api/status", "api/do", "assets/app-AbCd1234.js", "../" + string(b.user) + "/api/queue"}},
		{"{file...}", []string{"index.json"}},
	}
	out := []string{pattern}
	for _, p := range places {
		var next []string
		for _, path := range out {
			for _, n := range p.names {
				next = append(next, strings.Replace(path, p.place, n, 1))
			}
		}
		slices.Sort(next)
		out = slices.Compact(next)
	}
	dir := "../" + string(b.user)
	switch pattern {
	case "/view":
		for _, area := range []string{"input", "output", "temp"} {
			out = append(out, "/view?type="+area+"&filename="+dir+"/"+area+"/"+b.input, "/view?type="+area+"&filename="+b.input+"&subfolder=../"+dir)
		}
	case "/userdata":
		out = append(out, "/userdata?dir="+dir+"/workflows", "/userdata?dir="+url.QueryEscape(dir)+"&recurse=true")
	case "/v2/userdata":
		out = append(out, "/v2/userdata?path="+dir)
	case "/jobs":
		out = append(out, "/jobs?workflow_id="+b.wf)
	}
	return out
}

// trial is one request of somebody who is not the owner.
type trial struct {
	ask
	status int // that the gateway must give, 0 = what is the asker's own
}

// court tries a world: ann, who is signed in, and strangers say the names of
// bob's things; bob, cat and eve go on with their own.
type court struct {
	assistant string // the header that an assistant's dashboard sends

	t         *testing.T
	w         *world
	victim    belongings
	owners    []belongings
	annsPass  string // a session of hers
	dan       shut   // who was blocked
	link      string // of bob, whose time is over
	forged    string // bob's session with another letter
	turn      int    // of strangers in a short trial
	via       func(*line, ask) (answer, error)
	requests  atomic.Int64
	leaks     atomic.Int64
	ownerOK   atomic.Int64
	complains atomic.Int64
}

const (
	cat = cluster.User("user003")
	eve = cluster.User("user004")
	dan = cluster.User("user005")
)

func newCourt(t *testing.T) *court {
	t.Helper()
	dashboard := "desk of " + canary()
	c := &court{t: t, via: (*line).ask}
	packs := func(context.Context, status.Order) (p status.Plan, _ error) { // the leader names everybody's
		for _, b := range c.owners {
			p.Packs = append(p.Packs, status.AskedPack{Pack: operations.Pack{Pin: operations.Pin{Name: b.inside}, AskedBy: []cluster.User{b.user}}})
		}
		return p, nil
	}
	c.w = open(t, options{visited: true, packs: packs, admin: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(dashboard)) })})
	for _, u := range []cluster.User{cat, eve, dan} {
		c.w.do(&people.Put{Name: u, Hash: hashOf(right + " of " + string(u))}, &people.Visit{Name: u})
	}
	clip, err := os.ReadFile("internal/media/clipinfo/testdata/16.mp4")
	if err != nil {
		t.Fatal(err)
	}
	for _, u := range []cluster.User{bob, cat, eve, dan} {
		b := c.w.settle(u)
		c.w.upload(u, "/upload/image", part{"image", b.named + ".mp4", string(clip) + b.inside}).want(t, 200)
		c.w.post(u, "/workshop/cut/add", idList(strings.TrimPrefix(uploadedClip(b)[0], "/workshop/cut/clips/"))).want(t, 200)
		c.w.planShots(u, b.inside)
		c.w.post(u, "/workshop/films", `{"title":"`+b.inside+`"}`).want(t, 200)
		if u != dan {
			b.share = c.w.share(u, b.take, `{"people":["`+string(dan)+`"],"workflow":true,"allow_uncleaned":true,"title":"`+b.inside+`"}`).ID
			b.comment = c.w.comment(u, b.share, `{"text":"`+b.inside+`"}`)[0].ID
		}
		c.owners = append(c.owners, b)
	}
	c.owners = append(c.owners, belongings{user: boss, named: dashboard, inside: dashboard})
	c.victim = c.owners[0]
	c.annsPass = c.w.session(ann)
	good := c.w.session(bob)
	c.forged = good[:len(good)-2] + map[bool]string{true: "A", false: "B"}[good[len(good)-2] != 'A'] + good[len(good)-1:]
	c.dan = c.w.shutOut(dan)
	c.assistant = c.w.assistantTab(t, "link="+c.w.addAssistant())
	if c.link, _, err = c.w.sign.NewLink(t.Context(), bob, time.Minute); err != nil {
		t.Fatal(err)
	}
	c.w.later.Store(int64(2 * time.Minute))
	return c
}

// trials are all requests of all strangers to a route, with the names of b.
func (c *court) trials(route string, b belongings) (out []trial) {
	method, pattern, _ := strings.Cut(route, " ")
	r := law[route]
	paths := fill(pattern, b)
	if r.finds != nil {
		paths = append(paths, r.finds(b)...)
	}
	for _, p := range paths {
		out = append(out, c.asked(r.class, p)...)
		if (r.class == own || r.class == acts) && !strings.HasPrefix(p, "/api/") { // who may ask is settled before the path is looked at
			out = append(out, trial{ask{user: ann, target: "/api" + p}, 0}, trial{ask{target: "/api" + p}, 401}, trial{ask{user: ann, target: "/" + string(bob) + "/api" + p}, 403})
		}
	}
	if storms() == 0 { // a shorter trial: of those who are nobody, each path has a few
		out = slices.DeleteFunc(out, func(q trial) bool { c.turn++; return q.status == 401 && c.turn%5 != 0 })
	}
	for i := range out {
		q := &out[i].ask
		q.method = method
		if method != "GET" && method != "HEAD" {
			q.body = payload(b)
		}
	}
	return out
}

// payload names somebody's things in every way a body can.
func payload(b belongings) string {
	return fmt.Sprintf(`{"delete":[%q,%q,%q],"clear":true,"job_ids":[%[1]q,%[2]q,%[3]q],"prompt_id":%[3]q,"client_id":"tab","username":%q,"filename":%q,"take":%q,"new_seeds":true,"prompt":%s}`,
		b.ended, b.waiting, b.running, b.user, b.input, b.take, `{"1":{"class_type":"LoadImage","inputs":{"image":"`+b.input+`"}},"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"x"}}}`)
}

func (c *court) asked(k class, p string) []trial {
	bobs := "/" + string(bob) + p
	nobody := []trial{
		{ask{target: p}, 401},
		{ask{user: bob, pass: "guess", target: p}, 401},
		{ask{user: dan, target: p}, 401},
		{ask{target: p, header: []string{"Cookie: comfyume=" + c.dan.session}}, 401},
		{ask{target: p, header: []string{"Cookie: comfyume=" + c.dan.ended}}, 401},
		{ask{target: p, header: []string{"Authorization: Bearer " + c.dan.token}}, 401},
		{ask{target: p, header: []string{"Cookie: comfyume=" + c.dan.spent}}, 401},
		{ask{target: p, header: []string{"Authorization: Bearer " + c.link}}, 401},
		{ask{target: p, header: []string{"Cookie: comfyume=" + c.link}}, 401},
		{ask{target: p, header: []string{"Cookie: comfyume=" + c.forged}}, 401},
	}
	switch k {
	case free:
		for i := range nobody {
			nobody[i].status = 0
		}
		return append(nobody, trial{ask{user: ann, target: p}, 0}, trial{ask{target: p + "?link=" + c.link}, 0}, trial{ask{target: p + "?link=" + c.dan.spent}, 0})
	case desk:
		return append(nobody, trial{ask{user: ann, target: p}, 403}, trial{ask{target: p, header: []string{"Cookie: comfyume=" + c.annsPass}}, 403})
	}
	return append(nobody,
		trial{ask{target: bobs}, 401},
		trial{ask{user: bob, pass: "guess", target: bobs}, 401},
		trial{ask{user: dan, target: "/" + string(dan) + p}, 401},
		trial{ask{user: ann, target: bobs}, 403},
		trial{ask{user: ann, target: bobs, header: []string{"Comfy-User: " + string(bob)}}, 403},
		trial{ask{target: bobs, header: []string{"Cookie: comfyume=" + c.annsPass}}, 403},
		trial{ask{user: boss, target: bobs}, 403},
		trial{ask{user: boss, target: p}, 403},
		trial{ask{user: sam, target: p}, 403},
		trial{ask{target: bobs, header: []string{c.assistant}}, 403},
		trial{ask{user: ann, target: p}, 0},
		trial{ask{user: ann, target: "/" + string(ann) + p, header: []string{"Comfy-User: " + string(bob)}}, 0},
		trial{ask{target: p, header: []string{"Cookie: comfyume=" + c.annsPass + "; comfyume_person=" + string(bob)}}, 0},
	)
}

// judge looks at an answer to somebody who owns nothing of what was asked for.
func (c *court) judge(q trial, a answer) {
	text := a.body + fmt.Sprint(a.header)
	said := q.target + q.body
	for _, b := range c.owners {
		if strings.Contains(text, b.inside) || strings.Contains(text, b.named) && !strings.Contains(said, b.named) && q.user != ann && !strings.Contains(fmt.Sprint(q.header), c.annsPass) {
			c.leak("%s %s as %q %q shows what is %s's: %.200s", q.method, q.target, q.user, q.header, b.user, text)
		}
	}
	path, _, _ := strings.Cut(q.target, "?")
	landing := path == "/" && (q.user == "" && a.status == 200 || (q.user == boss || q.user == sam) && a.status == 302)
	insane := strings.Contains(path, "/../") && a.status == 400
	if q.status != 0 && a.status != q.status && !landing && !insane {
		c.leak("%s %s as %q %q: status %d, want %d: %.200s", q.method, q.target, q.user, q.header, a.status, q.status, a.body)
	}
}

func (c *court) leak(format string, args ...any) {
	c.leaks.Add(1)
	if c.complains.Add(1) < 20 {
		c.t.Logf(format, args...)
	}
}

func (c *court) send(l *line, q ask) answer {
	a, err := c.via(l, q)
	if err != nil {
		c.t.Errorf("%s %s: %v", q.method, q.target, err)
	}
	return a
}

var varying = regexp.MustCompile(`Error id [0-9a-f]+|"number": ?\d+|"modified": ?\d+|"created": ?\d+|Etag:\[[^]]*\]`)

// same compares what is answered for a foreign name and for one of nothing.
func (c *court) same(q trial, foreign, absent answer, mark, none string) {
	plain := func(a answer, from string) string {
		h := a.header.Clone()
		for _, k := range []string{"Date", "Set-Cookie", "Content-Length"} {
			h.Del(k)
		}
		return varying.ReplaceAllString(strings.ReplaceAll(fmt.Sprintf("%d %v %s", a.status, h, a.body), from, "NAME"), "")
	}
	if f, n := plain(foreign, mark), plain(absent, none); f != n {
		c.leak("%s %s as %q tells that it exists:\n%.300s\n%.300s", q.method, q.target, q.user, f, n)
	}
}

// pairs tries every route once with the names of bob's things and once with
// names of nothing: whether a thing of another's exists must not show.
func (c *court) pairs(routes []string) (all []trial) {
	l := &line{w: c.w}
	defer l.hangUp()
	none := "n" + canary()
	for _, route := range routes {
		for _, q := range c.trials(route, c.victim) {
			foreign := c.send(l, q.ask)
			c.judge(q, foreign)
			c.requests.Add(1)
			all = append(all, q)
			// Each new film changes the response, whatever the request names.
			if said := q.target + q.body; !strings.Contains(said, c.victim.named) || route == "POST /workshop/films" {
				continue
			}
			q.target, q.body = strings.ReplaceAll(q.target, c.victim.named, none), strings.ReplaceAll(q.body, c.victim.named, none)
			c.same(q, foreign, c.send(l, q.ask), c.victim.named, none)
			c.requests.Add(1)
		}
	}
	return all
}

// belongs is what an owner reads of theirs, by address.
func (c *court) belongs(b belongings) map[string]string {
	l := &line{w: c.w}
	defer l.hangUp()
	out := map[string]string{}
	for route, r := range law {
		if r.finds == nil {
			continue
		}
		method, _, _ := strings.Cut(route, " ")
		for _, target := range r.finds(b) {
			a := c.send(l, ask{user: b.user, method: method, target: target})
			text := a.body + fmt.Sprint(a.header)
			counts := strings.Contains(a.body, `"queue_remaining":2`) || route == "GET /vhs/queryvideo" && strings.Contains(a.body, `"frames":81`)
			counts = counts || route == "GET /workshop/dependents" && strings.Contains(a.body, `"overnight":1`)
			noNames := strings.Contains(a.body, `{"uncleaned":`) || route == "GET /workshop/cut/render"
			if a.status != 200 || !strings.Contains(text, b.named) && !strings.Contains(text, b.inside) && !counts && !noNames {
				c.t.Errorf("%s finds nothing of theirs at %s %s: %d %.200s", b.user, method, target, a.status, a.body)
			}
			out[method+" "+target] = a.body
		}
	}
	return out
}

// storm sends trials at random and what owners ask beside them, until there were
// n of each.
func (c *court) storm(all []trial, n int64) {
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			l := &line{w: c.w}
			defer l.hangUp()
			for c.requests.Add(1) <= n {
				q := all[rand.IntN(len(all))]
				c.judge(q, c.send(l, q.ask))
			}
			c.requests.Add(-1)
		})
	}
	var asked atomic.Int64
	reads := map[cluster.User]map[string]string{}
	var targets [][2]string // whose, and what
	for _, b := range c.owners[:3] {
		reads[b.user] = c.belongs(b)
		for target := range reads[b.user] {
			targets = append(targets, [2]string{string(b.user), target})
		}
	}
	for range 2 {
		wg.Go(func() {
			l := &line{w: c.w}
			defer l.hangUp()
			for i := asked.Add(1); i <= n; i = asked.Add(1) {
				who := targets[int(i)%len(targets)]
				method, target, _ := strings.Cut(who[1], " ")
				a := c.send(l, ask{user: cluster.User(who[0]), method: method, target: target})
				if want := reads[cluster.User(who[0])][who[1]]; a.status == 200 && a.body == want {
					c.ownerOK.Add(1)
				} else if c.complains.Add(1) < 20 {
					c.t.Errorf("%s at %s: %d %.200s, want %.200s", who[0], who[1], a.status, a.body, want)
				}
			}
		})
	}
	wg.Wait()
}

// storms is how many requests strangers, and owners, send: COMFYUME_STORM, at
// least as many as one pass over everything takes. 0 is a short pass.
func storms() int64 {
	if n, err := strconv.ParseInt(os.Getenv("COMFYUME_STORM"), 10, 64); err == nil {
		return n
	}
	return 0
}

// Every route that there is, tried by every kind of stranger: nobody reads or
// changes what is another's, nor learns whether it exists, and the owners have
// all of theirs all the while.
func TestNobodyReachesAnothersThings(t *testing.T) {
	race.SkipSlow(t)
	c := newCourt(t)
	pages := map[cluster.User]*page{}
	for _, u := range []cluster.User{ann, bob, cat} {
		pages[u] = c.w.page(u, "tab") // the id survives in a browser's tab
	}
	routes, unclassifiedRoutes := c.w.gw.Routes(), 0
	for _, route := range routes {
		if law[route].class == unclassified {
			unclassifiedRoutes++
			t.Errorf("%s is not classified: say in law whose it is", route)
		}
	}
	for route, r := range law {
		if !slices.Contains(routes, route) {
			t.Errorf("there is no route %s any more", route)
		}
		if (r.class == own) != (r.finds != nil) {
			t.Errorf("%s: where does an owner find something of theirs?", route)
		}
	}
	before := map[cluster.User]map[string]string{}
	for _, b := range c.owners[:3] {
		before[b.user] = c.belongs(b)
	}
	c.alike(routes)
	all := c.pairs(routes)
	if overHTTP2(t) { // every trial has been sent; a short storm mixes them with owners' requests on one connection
		c.requests.Store(0)
		c.storm(all, max(storms(), 500))
	} else {
		c.storm(all, max(storms(), c.requests.Load()))
	}
	for _, b := range c.owners[:3] {
		for target, body := range c.belongs(b) {
			if before[b.user][target] != body {
				t.Errorf("%s's %s changed: %.200s, was %.200s", b.user, target, body, before[b.user][target])
			}
		}
		for id, want := range map[string]jobs.State{b.ended: jobs.Done, b.waiting: jobs.Pending, b.running: jobs.Running} {
			if got := c.w.job(b.user, id).State; got != want {
				t.Errorf("%s's job %s is %s", b.user, id, got)
			}
		}
	}
	c.frames(pages)
	raw, err := json.Marshal(c.w.gw.Problems()[ann])
	if err != nil || strings.Contains(string(raw), c.victim.inside) {
		t.Errorf("problems: %s %v", raw, err)
	}
	if logged := c.w.logged.String(); strings.Contains(logged, c.victim.inside) {
		t.Error("the log has what is bob's")
	}
	if n := c.leaks.Load(); n > 0 {
		t.Errorf("%d leaks", n)
	}
	fmt.Printf("isolation requests=%d leaks=%d owner_ok=%d routes=%d unclassified=%d\n", c.requests.Load(), c.leaks.Load(), c.ownerOK.Load(), len(routes), unclassifiedRoutes)
	if c.ownerOK.Load() < c.requests.Load() {
		t.Errorf("of %d requests of owners %d were right", c.requests.Load(), c.ownerOK.Load())
	}
}

// alike compares what is the same for everybody, or refused to everybody.
func (c *court) alike(routes []string) {
	for _, route := range routes {
		r := law[route].class
		if r != shared && r != refused {
			continue
		}
		method, pattern, _ := strings.Cut(route, " ")
		for _, p := range fill(pattern, c.victim) {
			a, b := c.w.ask(ask{user: ann, method: method, target: p}), c.w.ask(ask{user: bob, method: method, target: p})
			if a.status != b.status || varying.ReplaceAllString(a.body, "") != varying.ReplaceAllString(b.body, "") {
				c.leak("%s %s: %d %.200s for ann, %d %.200s for bob", method, p, a.status, a.body, b.status, b.body)
			}
			if r == refused && a.status < 400 {
				c.t.Errorf("%s %s is not refused: %d", method, p, a.status)
			}
		}
	}
}

// frames looks at what the open pages heard: bob's job spoke to bob's only.
func (c *court) frames(pages map[cluster.User]*page) {
	b := c.victim
	b.running = b.named + "-late"
	c.w.submit(bob, "tab", b.running)
	s := c.w.assign(bob, b.running).begin()
	playFrames(s, b)
	for _, u := range []cluster.User{cat, ann} {
		c.w.submit(u, "tab", "end-of-"+string(u))
		playMarked(c.w, u, "end-of-"+string(u), "end", 0)
		pages[u].waitFor("executing end-of-" + string(u) + " null")
	}
	pages[bob].waitFor("executing " + b.running + " " + b.inside)
	for u, p := range pages {
		text := ""
		for _, h := range p.all() {
			text += string(h.m.Data) + string(h.bin) + "\n"
		}
		for _, o := range c.owners {
			if has := strings.Contains(text, o.inside) || strings.Contains(text, o.named); has && u != o.user {
				c.leak("a frame of %s's came to %s", o.user, u)
			}
		}
		if u == bob && !strings.Contains(text, b.inside) {
			c.t.Error("bob's page does not hear of his job")
		}
	}
}

// Two leaks are planted between the gateway and the court: an answer that was
// another's, and one that tells that a thing exists. Both must be seen.
func TestLeaksAreSeen(t *testing.T) {
	for name, plant := range map[string]func(c *court, l *line, q ask) (answer, error){
		"another's file": func(c *court, l *line, q ask) (answer, error) {
			if q.user == ann && q.method == "GET" && strings.HasPrefix(q.target, "/view?filename="+c.victim.input) {
				q.user = bob
			}
			return l.ask(q)
		},
		"that it exists": func(c *court, l *line, q ask) (answer, error) {
			a, err := l.ask(q)
			if q.user == ann && q.target == "/jobs/"+c.victim.ended {
				a.status = 403
			}
			return a, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCourt(t)
			c.via = func(l *line, q ask) (answer, error) { return plant(c, l, q) }
			c.pairs([]string{"GET /view", "GET /jobs/{id}"})
			if c.leaks.Load() == 0 {
				t.Error("nobody noticed")
			}
		})
	}
}

func TestSomeoneElsesFilmIsLikeNoFilm(t *testing.T) {
	w := openClass(t)
	secret := canary()
	var film struct{ ID string }
	w.post(bob, "/workshop/films", `{"title":"`+secret+`"}`).want(t, 200).json(t, &film)
	w.editFilm(bob, "/shots?film="+film.ID, map[string]any{"shots": []map[string]string{{"prompt": secret}}})
	before := w.get(bob, "/workshop/film?film="+film.ID).want(t, 200).body
	aboutFilms := regexp.MustCompile(`^/workshop/(film|cut|takes|new|failures)[^{]*$`)
	for _, route := range w.gw.Routes() {
		method, path, _ := strings.Cut(route, " ")
		if !aboutFilms.MatchString(path) {
			continue
		}
		request := func(id string) answer {
			if method == "GET" {
				return w.get(ann, path+"?film="+id)
			}
			return w.post(ann, path+"?film="+id, fmt.Sprintf(`{"id":%q,"film":%[1]q,"title":"Mine","clips":[],"shots":[{"prompt":"a"}]}`, id))
		}
		if foreign, absent := request(film.ID), request("nosuchfilm"); foreign.status != absent.status || strings.Contains(foreign.body, secret) {
			t.Errorf("%s gives %d %.200s, and %d for no film", route, foreign.status, foreign.body, absent.status)
		}
	}
	if after := w.get(bob, "/workshop/film?film="+film.ID).body; after != before {
		t.Errorf("the film changed from %s to %s", before, after)
	}
}
