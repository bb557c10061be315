//go:build e2e

package e2e_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// asInstructor posts to a node's own site, as its dashboard does.
func asInstructor(a *e2e.Agent, path string, body, out any) error {
	addr, err := os.ReadFile(filepath.Join(a.StateDir, "site"))
	if err != nil {
		return err
	}
	token, err := os.ReadFile(filepath.Join(a.StateDir, "token"))
	if err != nil {
		return err
	}
	c := e2e.Client{Base: "http://" + strings.TrimSpace(string(addr)), Token: strings.TrimSpace(string(token))}
	code, _, raw, err := c.Do("POST", path, body)
	if err == nil && code != http.StatusOK {
		err = fmt.Errorf("%d: %s", code, raw)
	}
	if err != nil {
		return err
	}
	return json.Unmarshal(raw, out)
}

// attendee is somebody whose page is open at a gateway and listens to the instructor.
type attendee struct {
	*e2e.Client
	mu    sync.Mutex
	heard map[int64]string // handouts that the page was told of: where they stand
}

// attend opens the page. It hears what the frontend's own does.
func attend(t *testing.T, c *e2e.Client) *attendee {
	t.Helper()
	p := &attendee{Client: c, heard: map[int64]string{}}
	ws := c.Socket(t, "page")
	if _, err := ws.Next(30 * time.Second); err != nil {
		t.Fatal(err)
	}
	if err := ws.WriteMessage(1, []byte(`{"type":"workshop"}`)); err != nil {
		t.Fatal(err)
	}
	go func() {
		for {
			m, err := ws.Next(10 * time.Minute)
			if err != nil {
				return // the gateway is gone, or the test is over
			}
			var now struct {
				Handouts []struct {
					Number int64
					Path   string
				}
			}
			if m.Type != "workshop" || json.Unmarshal(m.Data, &now) != nil {
				continue
			}
			p.mu.Lock()
			for _, h := range now.Handouts {
				p.heard[h.Number] = h.Path
			}
			p.mu.Unlock()
		}
	}()
	return p
}

// has reports whether a handout is in the frontend's list of workflows: the page was told
// where it stands, and it is listed there.
func (p *attendee) has(number int64) bool {
	p.mu.Lock()
	path, told := p.heard[number]
	p.mu.Unlock()
	code, _, raw, err := 0, http.Header(nil), []byte(nil), error(nil)
	if told {
		code, _, raw, err = p.Do("GET", "/userdata?dir=workflows&recurse=true&split=false&full_info=true", nil)
	}
	return err == nil && code == http.StatusOK && bytes.Contains(raw, []byte(`"`+strings.TrimPrefix(path, "workflows/")+`"`))
}

// opens reports whether a handout opens with its picture.
func (p *attendee) opens(number int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return opensWithPlate(p.Client, p.heard[number])
}

const plate = "the instructor's"

// rain is a workflow that loads plate.png.
var rain = map[string]any{"name": "Rain", "workflow": map[string]any{"nodes": []any{map[string]any{"type": "LoadImage", "widgets_values": []string{"plate.png", "image"}}}}}

// handOut gives it to everybody; the instructor's own ComfyUI has the picture.
func handOut(a *e2e.Agent) (number int64, err error) {
	var given struct {
		Number  int64
		Missing []string
	}
	err = asInstructor(a, "/api/handout", rain, &given)
	if err == nil && len(given.Missing) > 0 {
		err = fmt.Errorf("handout %d lacks %q", given.Number, given.Missing)
	}
	return given.Number, err
}

// bringPlate puts the picture there.
func bringPlate(t *testing.T, a *e2e.Agent) {
	t.Helper()
	var token struct{ Token string }
	if err := asInstructor(a, "/api/users/instructor/token", map[string]any{}, &token); err != nil {
		t.Fatal(err)
	}
	upload(t, &e2e.Client{Base: a.URL + "/instructor", Token: token.Token}, "plate.png", []byte(plate))
}

// opensWithPlate opens a handout as a page does, and then its picture.
func opensWithPlate(c *e2e.Client, path string) bool {
	code, _, raw, err := c.Do("GET", "/userdata/"+url.PathEscape(path), nil)
	var w struct {
		Nodes []struct {
			Values []string `json:"widgets_values"`
		}
	}
	if err != nil || code != http.StatusOK || json.Unmarshal(raw, &w) != nil || len(w.Nodes) != 1 {
		return false
	}
	code, _, raw, err = c.Do("GET", "/view?type=input&filename="+w.Nodes[0].Values[0], nil)
	return err == nil && code == http.StatusOK && string(raw) == plate
}

// TestBenchPush hands workflows out to a class whose pages are open at two gateways, each of
// whom has files of their own where the handouts would stand. One gateway is killed in the
// middle, while it hands one out: what was answered is there, with its picture.
func TestBenchPush(t *testing.T) {
	benchOnly(t)
	people, handouts := sized(20, 4), 10
	env, client := class(people)
	hall := e2e.Hall(t)
	first := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "mello", Env: env})
	second := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "annex", Env: env})
	e2e.Start(t, e2e.Options{Roles: "queue", Hall: hall, Name: "cellar"})
	e2e.Until(t, time.Minute, "three nodes vote", func() bool {
		return strings.Contains(site(t, first, "/metrics"), "comfyume_log_voters_current 3")
	})
	bringPlate(t, first)
	var all []*attendee
	mine := func(i, n int) (path, text string) {
		return fmt.Sprintf("/userdata/workflows%%2FClass%%2F%02d%%20Rain.json", n), fmt.Sprintf(`{"of":%d,"n":%d}`, i, n)
	}
	for i := range people {
		at := []*e2e.Agent{first, second}[i%2]
		p := attend(t, client(at, i))
		all = append(all, p)
		for n := 1; n <= 3; n++ {
			path, text := mine(i, n)
			p.JSON(t, "POST", path, json.RawMessage(text), nil)
		}
	}

	everybody := func(n int64) bool { return !slices.ContainsFunc(all, func(p *attendee) bool { return !p.has(n) }) }
	var given []int64
	slowest := time.Duration(0)
	for i := range handouts / 2 {
		begin := time.Now()
		n, err := handOut([]*e2e.Agent{first, second}[i%2])
		if err != nil {
			t.Fatal(err)
		}
		e2e.Until(t, time.Minute, "everybody has it", func() bool { return everybody(n) })
		slowest = max(slowest, time.Since(begin))
		given = append(given, n)
	}

	answered := make(chan int64, 1)
	go func() {
		n, err := handOut(first)
		if err != nil {
			n = 0 // nobody was told that it is handed out
		}
		answered <- n
	}()
	first.Kill()
	killed := time.Now()
	if n := <-answered; n > 0 {
		given = append(given, n)
	}
	for i, p := range all { // their pages connect again, where the name leads now
		if strings.HasPrefix(p.Base, first.URL) {
			all[i] = attend(t, client(second, i))
		}
	}
	for range handouts / 2 {
		e2e.Until(t, time.Minute, "workflows are handed out again", func() bool {
			n, err := handOut(second)
			given = append(given, n)
			return err == nil
		})
	}
	given = slices.DeleteFunc(given, func(n int64) bool { return n == 0 })
	e2e.Until(t, time.Minute, "everybody has all", func() bool { return !slices.ContainsFunc(given, func(n int64) bool { return !everybody(n) }) })
	back := time.Since(killed)

	lost, overwritten := 0, 0
	for i, p := range all {
		for _, n := range given {
			if !p.opens(n) {
				lost++
			}
		}
		for n := 1; n <= 3; n++ {
			path, text := mine(i, n)
			if _, _, raw, err := p.Do("GET", path, nil); err != nil || string(raw) != text {
				overwritten++
			}
		}
	}
	if lost+overwritten > 0 || slowest > time.Duration(sized(2, 60))*time.Second {
		t.Errorf("%d handouts do not open, %d files of people's are others, the slowest was in everybody's list after %v", lost, overwritten, slowest)
	}
	fmt.Printf("push users=%d gateways=2 handouts=%d seen_ms=%d overwritten=%d lost=%d after_kill_ms=%d\n", people, len(given), slowest.Milliseconds(), overwritten, lost, back.Milliseconds())
}
