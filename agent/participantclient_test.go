package agent_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

type object = map[string]any

// participant uses a workshop as one person's pages do, and remembers what they created.
type participant struct {
	*class
	user     cluster.User
	password string
	label    string // identifies the person's data, whatever their username is now

	firstPassword, card, apiToken                           string
	cookies                                                 []*http.Cookie
	clipJob, failedJob, renderTake, plannedShot, secondFilm string
	clip, render                                            []byte
	deleted                                                 []string
	share, peerShare                                        string
}

// private returns text that must not outlast the participant's removal.
func (p *participant) private(what string) string { return "private-" + p.label + "-" + what }

func (c *class) decode(raw []byte, out any) {
	c.t.Helper()
	if err := json.Unmarshal(raw, out); err != nil {
		c.t.Fatalf("%v in %q", err, raw)
	}
}

// encode returns bytes unchanged, and anything else as JSON.
func (c *class) encode(body any) string {
	c.t.Helper()
	if raw, ok := body.([]byte); ok || body == nil {
		return string(raw)
	}
	raw, err := json.Marshal(body)
	c.must(err)
	return string(raw)
}

// dashboard makes a request of the instructor's, which must succeed.
func (c *class) dashboard(method, route string, body any) []byte {
	c.t.Helper()
	code, reply, _ := c.ask(method, c.site+"/api/"+route, "token", c.encode(body))
	if code >= 300 {
		c.t.Fatalf("%s /api/%s: %d %s", method, route, code, reply)
	}
	return reply
}

func (c *class) admin(route string, body any) []byte {
	c.t.Helper()
	return c.dashboard(http.MethodPost, route, body)
}

func (c *class) act(a status.Action) {
	c.t.Helper()
	c.admin("do", a)
}

func (c *class) tables() *state.Machine {
	n, _ := c.agent.Storage()
	return n.Core.Machine
}

// stores reports whether a stored file that the workshop refers to contains content.
func (c *class) stores(content []byte) bool {
	c.t.Helper()
	n, _ := c.agent.Storage()
	return slices.ContainsFunc(c.refs(), func(ref cluster.Ref) bool {
		f, err := n.Core.Mirror.Open(c.t.Context(), ref)
		c.must(err)
		raw, err := io.ReadAll(f)
		c.must(err)
		c.must(f.Close())
		return bytes.Contains(raw, content)
	})
}

func (c *class) refs() []cluster.Ref {
	return c.tables().Refs(cluster.Change{Tables: map[string]uint64{"all": 1}})
}

func (p *participant) try(method, path string, body any) (code int, reply []byte) {
	p.t.Helper()
	code, reply, _ = p.ask(method, p.door+path, string(p.user)+":"+p.password, p.encode(body))
	return code, reply
}

// send makes a request that must succeed.
func (p *participant) send(method, path string, body any) []byte {
	p.t.Helper()
	code, reply := p.try(method, path, body)
	if code >= 300 {
		p.t.Fatalf("%s %s as %s: %d %s", method, path, p.user, code, reply)
	}
	return reply
}

func (p *participant) post(path string, body any) []byte {
	p.t.Helper()
	return p.send(http.MethodPost, path, body)
}

// read returns nil for what is not found. Any other error fails the test, so that it can't pass for absence.
func (p *participant) read(path string) []byte {
	p.t.Helper()
	code, reply := p.try(http.MethodGet, path, nil)
	if code == http.StatusNotFound {
		return nil
	}
	if code != http.StatusOK {
		p.t.Fatalf("GET %s as %s: %d %s", path, p.user, code, reply)
	}
	return reply
}

func (p *participant) sees(path, text string) bool {
	p.t.Helper()
	return bytes.Contains(p.read(path), []byte(text))
}

// roundTrip makes one request, without following a redirect.
func (p *participant) roundTrip(method, path, body string, prepare func(*http.Request)) (code int, cookies []*http.Cookie) {
	p.t.Helper()
	request, err := http.NewRequestWithContext(p.t.Context(), method, p.door+path, strings.NewReader(body))
	p.must(err)
	prepare(request)
	response, err := http.DefaultTransport.RoundTrip(request)
	p.must(err)
	p.must(response.Body.Close())
	return response.StatusCode, response.Cookies()
}

func (p *participant) signsIn(credentials func(*http.Request)) bool {
	p.t.Helper()
	code, _ := p.roundTrip(http.MethodGet, "/"+string(p.user)+"/workshop/class", "", credentials)
	if code != http.StatusOK && code != http.StatusUnauthorized {
		p.t.Fatalf("signing in as %s: %d", p.user, code)
	}
	return code == http.StatusOK
}

// login submits the sign-in form, and returns the cookies that the reply sets.
func (p *participant) login(form url.Values) []*http.Cookie {
	p.t.Helper()
	_, cookies := p.roundTrip(http.MethodPost, "/login", form.Encode(), func(r *http.Request) {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	})
	return cookies
}

// upload stores an input, or a model if it has a folder.
func (p *participant) upload(folder, name string, content []byte) {
	p.t.Helper()
	var upload struct{ ID string }
	p.decode(p.post("/workshop/uploads", object{"folder": folder, "name": name, "size": len(content)}), &upload)
	p.send(http.MethodPut, "/workshop/uploads/"+upload.ID+"?at=0", content)
	p.post("/workshop/uploads/"+upload.ID+"/finish", object{})
}

const blankImage = `"1":{"class_type":"EmptyImage","inputs":{"width":64,"height":48,"batch_size":2,"color":255}}`

func saveImage(from, prefix string) string {
	return fmt.Sprintf(`"9":{"class_type":"SaveImage","inputs":{"images":[%q,0],"filename_prefix":%q}}`, from, prefix)
}

// submit queues nodes as ComfyUI's page does, and returns the job's ID.
func (p *participant) submit(name, nodes string) string {
	p.t.Helper()
	workflow := object{"id": name, "nodes": []any{}, "extra": object{"note": p.private(name)}}
	var reply struct {
		PromptID string `json:"prompt_id"`
	}
	p.decode(p.post("/prompt", object{"prompt": json.RawMessage("{" + nodes + "}"), "extra_data": object{"extra_pnginfo": object{"workflow": workflow}}}), &reply)
	return reply.PromptID
}

// run is submit that waits for the job to end.
func (p *participant) run(name, nodes string) string {
	p.t.Helper()
	id := p.submit(name, nodes)
	until(p.t, "the job "+name, func() bool { return p.sees("/history/"+id, id) })
	return id
}

type listedTake struct {
	ID, Mark, Note, Job string
	File                files.Place
	ShotID              string `json:"shot_id"`
	ShotTitle           string `json:"shot_title"`
}

// take finds a take by its ID or the prefix of its file name. A missing take has an unknown ID.
func (p *participant) take(prefix string) listedTake {
	p.t.Helper()
	var list struct{ Takes []listedTake }
	p.decode(p.read("/workshop/takes"), &list)
	for _, take := range list.Takes {
		if take.ID == prefix || strings.HasPrefix(take.File.Name, prefix) {
			return take
		}
	}
	return listedTake{ID: "missing"}
}

func (p *participant) ids(prefix string) []string { return []string{p.take(prefix).ID} }

func (p *participant) content(take listedTake) []byte {
	p.t.Helper()
	if take.File.Name == "" {
		return nil
	}
	return p.read("/view?" + url.Values{"type": {"output"}, "subfolder": {take.File.Subfolder}, "filename": {take.File.Name}}.Encode())
}

func (p *participant) shareTake(prefix string, with object) (id string) {
	p.t.Helper()
	var share struct{ ID string }
	p.decode(p.post("/workshop/takes/"+p.take(prefix).ID+"/share", with), &share)
	return share.ID
}

type savedCut struct {
	Title, Revision string
	Clips           []object
}

func (p *participant) cut() (c savedCut) {
	p.t.Helper()
	p.decode(p.read("/workshop/cut"), &c)
	return c
}

func (p *participant) saveCut(title string, clips []object) {
	p.t.Helper()
	p.post("/workshop/cut", object{"title": title, "clips": clips, "revision": p.cut().Revision})
}

func (p *participant) openedHandout(name string) bool {
	p.t.Helper()
	return slices.ContainsFunc(p.view().Classroom.Handouts, func(h status.Handout) bool {
		return h.Name == name && slices.Contains(h.Opened, p.user)
	})
}

// nameStill makes the take "still" a reference, or removes that reference.
func (p *participant) nameStill(name string) {
	p.post("/workshop/film/references", object{"value": p.take("still").File.Path() + " [output]", "name": name})
}
