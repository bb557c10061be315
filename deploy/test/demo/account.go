package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/ahelme/comfyume/deploy/test/chaos/oracle"
	"github.com/ahelme/comfyume/deploy/test/chaos/world"
)

type shot struct {
	Title  string `json:"title"`
	Prompt string `json:"prompt"`
}

func shotList() []shot {
	return []shot{
		{"Opening wide", "Lanterns rise over the hills at dusk"},
		{"The valley", "Slow push in across a valley at first light"},
		{"Balloons", "Balloons drift past a low sun"},
		{"The ridge", "Wind moves along a ridge before a storm"},
		{"Moonrise", "A pale moon climbs above dark hills"},
		{"Closing wide", "The last lanterns fade into the night sky"},
	}
}

// An acceptedJob is one that the gateway confirmed.
type acceptedJob struct {
	id       string
	mustFail bool
}

// A jobRecord is a job as GET /api/jobs lists it.
type jobRecord struct{ ID, Status string }

func (r jobRecord) open() bool { return r.Status == "pending" || r.Status == "in_progress" }

type take struct {
	ID, Job string
	Lost    bool
}

// An account is one scripted participant, who only uses the routes of the Film, Cut and Shared pages.
// The instructor may refuse it anything, so it skips a step that fails.
type account struct {
	number  int
	pace    pace
	session *oracle.Session

	shotIDs  []string // in the order of shotList
	accepted []acceptedJob
}

// call posts a request, or gets the path if there is none. It tries again while the workshop is unavailable.
func (a *account) call(ctx context.Context, path string, request, response any) error {
	method := http.MethodPost
	if request == nil {
		method = http.MethodGet
	}
	for {
		answer := a.session.Do(ctx, method, path, request, "Content-Type", "application/json")
		switch {
		case answer.Unsure() && sleep(ctx, 500*time.Millisecond):
			continue
		case answer.Code != http.StatusOK:
			return &world.Refused{Status: answer.Code, Code: method + " " + path, Message: answer.String()}
		case response == nil:
			return nil
		}
		return json.Unmarshal(answer.Body, response)
	}
}

// try is call for a step that the script can do without. It reports whether the step succeeded.
func (a *account) try(ctx context.Context, path string, request, response any) bool {
	return a.call(ctx, path, request, response) == nil
}

// planFilm names the account's film and adds its shots.
func (a *account) planFilm(ctx context.Context) bool {
	var film struct{ Added []string }
	ok := a.try(ctx, "/workshop/film", map[string]any{"title": "Simulated film"}, nil) &&
		a.try(ctx, "/workshop/film/shots", map[string]any{"shots": shotList()}, &film)
	a.shotIDs = film.Added
	return ok && len(a.shotIDs) == len(shotList())
}

// prepareFilm makes a short cut, and leaves two shots for the user.
func (a *account) prepareFilm(ctx context.Context) {
	if !a.planFilm(ctx) {
		return
	}
	var jobs []string
	for i := range len(a.shotIDs) - 2 {
		jobs = append(jobs, a.queue(ctx, i, 0, false))
	}
	for _, job := range jobs {
		if id := a.awaitTake(ctx, job); id != "" {
			a.keep(ctx, id)
		}
	}
}

// attend makes one take after another until the lesson ends. It still waits for its last job then.
func (a *account) attend(ctx, lesson context.Context) {
	for !a.planFilm(ctx) {
		if !sleep(lesson, 5*time.Second) {
			return
		}
	}
	handRaised := false
	for round := 0; ; round++ {
		turn := a.number + 3*round // It staggers the accounts' scripts.
		mustFail, delay := turn%13 == 6, a.pace.render
		if round == 0 {
			delay = 0 // The pages soon have something to show.
		}
		shot := (a.number + round) % len(a.shotIDs)
		job := a.queue(ctx, shot, delay, mustFail)
		switch id := a.awaitTake(ctx, job); {
		case id != "":
			handRaised = handRaised && !a.try(ctx, "/workshop/hand", map[string]any{"undo": true}, nil)
			if round < len(a.shotIDs) {
				a.keep(ctx, id)
			}
			if turn%4 == 0 {
				a.try(ctx, "/workshop/takes/"+id+"/share", map[string]any{"title": shotList()[shot].Title, "class": true, "instructor": true, "workflow": true}, nil)
			} else if turn%4 == 1 {
				a.comment(ctx)
			}
		case mustFail:
			handRaised = a.try(ctx, "/workshop/hand", map[string]any{"text": "My render failed. What should I change?"}, nil)
		}
		if !sleep(lesson, a.pace.think/2+rand.N(a.pace.think/2)) { //nolint:gosec // It is only a pause.
			return
		}
	}
}

// queue submits one take of a shot, and returns its job's ID, or "" if it was refused.
func (a *account) queue(ctx context.Context, shot int, delay time.Duration, mustFail bool) string {
	width := a.pace.width
	if mustFail {
		width++ // H.264 can't encode an odd width.
	}
	value := func(node, widget, value string) map[string]string {
		return map[string]string{"node": node, "widget": widget, "value": value}
	}
	request := map[string]any{
		"template": videoTemplate, "count": 1, "new_seeds": true, "shot": map[string]string{"id": a.shotIDs[shot]},
		"request": fmt.Sprint("demo-", len(a.accepted)), // With this ID, a repeated request queues nothing twice.
		"values": []map[string]string{
			value(generatorNode, "prompt", shotList()[shot].Prompt),
			value(generatorNode, "width", strconv.Itoa(width)),
			value(generatorNode, "height", strconv.Itoa(a.pace.height)),
			value(delayNode, "seconds", fmt.Sprint(delay.Seconds())),
		},
	}
	var queued struct{ Jobs []string }
	if !a.try(ctx, "/workshop/new", request, &queued) || len(queued.Jobs) == 0 {
		return ""
	}
	a.accepted = append(a.accepted, acceptedJob{id: queued.Jobs[0], mustFail: mustFail})
	return queued.Jobs[0]
}

// awaitTake waits until a job has ended, and returns the ID of its take, or "" if it made none.
func (a *account) awaitTake(ctx context.Context, job string) string {
	for job != "" && sleep(ctx, time.Second) {
		var record jobRecord
		if !a.try(ctx, "/api/jobs/"+job, nil, &record) || !record.open() {
			break
		}
	}
	takes, err := a.takes(ctx)
	if i := slices.IndexFunc(takes, func(t take) bool { return t.Job == job }); err == nil && job != "" && i >= 0 {
		return takes[i].ID
	}
	return ""
}

func (a *account) takes(ctx context.Context) ([]take, error) {
	var list struct{ Takes []take }
	err := a.call(ctx, "/workshop/takes", nil, &list)
	return list.Takes, err
}

// keep stars a take and adds it to the cut.
func (a *account) keep(ctx context.Context, id string) {
	a.try(ctx, "/workshop/takes/mark", map[string]any{"ids": []string{id}, "mark": "star"}, nil)
	a.try(ctx, "/workshop/cut/add", map[string]any{"ids": []string{id}}, nil)
}

// comment comments on the first take on the Shared page.
func (a *account) comment(ctx context.Context) {
	var list struct{ Shares []struct{ ID string } }
	if a.try(ctx, "/workshop/shared", nil, &list) && len(list.Shares) > 0 {
		a.try(ctx, "/workshop/shared/"+list.Shares[0].ID+"/comments", map[string]any{"text": "Scripted comment: try holding this shot longer.", "at_ms": 1000}, nil)
	}
}
