package gateway_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/cluster"
)

// resend posts an edit, runs meanwhile, and posts it again to a gateway that remembers no replies, as after a restart.
// The repeat must succeed and change nothing.
func (w *world) resend(t *testing.T, route, body string, meanwhile ...func()) (first, repeat answer) {
	t.Helper()
	q := ask{user: ann, method: "POST", target: "/workshop/" + route, body: body, header: []string{fmt.Sprint("Comfyume-Request: ", w.log.commits())}}
	first = w.ask(q).want(t, 200)
	for _, f := range meanwhile {
		f()
	}
	work := func() (all string) {
		for _, route := range []string{"films", "film", "cut", "takes", "shared"} {
			all += w.get(ann, "/workshop/"+route).want(t, 200).body
		}
		return all
	}
	before := work()
	if repeat = w.another(t).ask(q); repeat.status != 200 {
		t.Errorf("resending %s %.60s: %d %s", route, body, repeat.status, repeat.body)
	}
	if after := work(); after != before {
		t.Errorf("resending %s %.60s changed\n%s\nto\n%s", route, body, before, after)
	}
	return first, repeat
}

func TestResentFilmEditsSucceed(t *testing.T) {
	w, _ := withCut(t, options{})
	var film filmView
	var other struct{ ID string }
	addShot := func() { w.resend(t, "film/shots", `{"shots":[{"prompt":"A roof"}]}`) }
	first, repeat := w.resend(t, "film/shots", `{"shots":[{"prompt":"A pier"},{"prompt":"A boat"},{"prompt":"A gull"}]}`, addShot)
	first.json(t, &film)
	added := film.Added
	if repeat.json(t, &film); fmt.Sprint(film.Added) != fmt.Sprint(added) {
		t.Errorf("the repeat added %v, want %v", film.Added, added)
	}
	first, _ = w.resend(t, "films", `{"title":"Tides"}`)
	first.json(t, &other)
	w.resend(t, "film", `{"title":"Rain"}`, func() { w.editFilm(ann, "", map[string]any{"title": "Snow"}) })
	w.resend(t, "film/shot", `{"id":"`+added[0]+`","title":"Pier","before":""}`)
	w.resend(t, "film/shot", `{"id":"`+added[0]+`","delete":true}`)
	w.resend(t, "film/shot", `{"id":"`+added[1]+`","film":"`+other.ID+`"}`)
	w.resend(t, "film/shots", `{"remove":["`+added[2]+`"]}`)
	w.resend(t, "films/delete", `{"id":"`+other.ID+`"}`)
	w.resend(t, "films/delete", `{"id":"`+other.ID+`","undo":true}`)
}

func TestResentCutIsNoConflict(t *testing.T) {
	w, c := withCut(t, options{})
	removed := c.ids()[1]
	c.Clips = c.Clips[:1]
	body, err := json.Marshal(c)
	if err != nil {
		t.Fatal(err)
	}
	first, repeat := w.resend(t, "cut", string(body), func() { w.resend(t, "cut/add", idList(removed)) })
	if repeat.body != first.body {
		t.Errorf("the repeat got %s, want %s", repeat.body, first.body)
	}
	repeat.json(t, &c)
	w.saveCut(ann, c).want(t, 409) // Its page hasn't seen the added clip.
}

func TestResentTakeEditsSucceed(t *testing.T) {
	w, c := withCut(t, options{})
	take := c.ids()[0]
	w.resend(t, "takes/mark", idList(take))
	w.resend(t, "takes/note", `{"id":"`+take+`","note":"Too dark"}`)
	w.resend(t, "takes/move", `{"ids":["`+take+`"],"title":"Attic"}`)
	w.resend(t, "shots/rename", `{"shot_id":"`+w.readFilm(ann).Shots[0].ID+`","title":"Cellar"}`)
	w.resend(t, "failures/dismiss", `{"ids":["p1"]}`)
	w.resend(t, "takes/remove", idList(take))
	w.resend(t, "takes/restore", idList(take))

	share := "shared/" + w.share(ann, take, `{"class":true}`).ID
	var thread struct{ Comments []struct{ ID string } }
	first, _ := w.resend(t, share+"/comments", `{"text":"Too dark?"}`)
	first.json(t, &thread)
	w.resend(t, share+"/comments/"+thread.Comments[0].ID+"/remove", `{}`)
	w.resend(t, share+"/withdraw", `{}`)
}

func TestOnlyWhoeverRemovedItCanResendARemoval(t *testing.T) {
	w, c := withCut(t, options{})
	want := func(status int, u cluster.User, route string) {
		t.Helper()
		q := ask{user: u, method: "POST", target: "/workshop/shared/" + route, body: "{}", header: []string{"Comfyume-Request: 1"}}
		w.another(t).ask(q).want(t, status)
	}
	share := w.share(ann, c.ids()[0], `{"instructor":true}`).ID
	want(404, ann, "999/withdraw")
	want(404, ann, share+"/comments/999/remove")
	want(404, bob, share+"/withdraw")
	want(200, ann, share+"/withdraw")
	want(200, ann, share+"/withdraw")
	want(404, bob, share+"/withdraw")
	w.post(ann, "/workshop/shared/"+share+"/withdraw", "{}").want(t, 404)
}
