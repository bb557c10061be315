//go:build linux && real

package systemd_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/systemd"
)

const imageSize = 16

// participant works through the faults, and remembers everything that the workshop acknowledged.
type participant struct {
	client *e2e.Client

	mu        sync.Mutex
	serial    int
	workflows map[string]string // content by path
	jobs      map[string]int    // the colour of the image, by prompt ID
	lastSave  time.Time         // when the latest successful save began
	lastError error             // of the latest save
	outageEnd time.Time         // when a save last succeeded after a failed or stalled one
}

func newParticipant(client *e2e.Client) *participant {
	return &participant{client: client, workflows: map[string]string{}, jobs: map[string]int{}}
}

// request returns the body of a successful response. If result is not nil, it is decoded from it.
func request(c *e2e.Client, method, path string, body, result any) ([]byte, error) {
	code, _, raw, err := c.Do(method, path, body)
	switch {
	case err != nil:
		return nil, err
	case code != http.StatusOK:
		return nil, fmt.Errorf("%s %s answered %d: %.300s", method, path, code, raw)
	case result != nil:
		return raw, json.Unmarshal(raw, result)
	}
	return raw, nil
}

func (p *participant) next() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.serial++
	return p.serial
}

// keepSaving saves a new workflow every saveInterval until stop is called.
func (p *participant) keepSaving(t *testing.T) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var saving sync.WaitGroup
	saving.Go(func() {
		for ctx.Err() == nil {
			p.save()
			<-time.After(saveInterval)
		}
	})
	return func() {
		cancel()
		saving.Wait()
	}
}

func (p *participant) save() {
	serial, began := p.next(), time.Now()
	path, content := fmt.Sprintf("/userdata/workflows%%2F%d.json", serial), fmt.Sprintf(`{"serial":%d}`, serial)
	_, err := request(p.client, "POST", path, content, nil)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil {
		if p.lastError != nil || time.Since(began) > 2*time.Second {
			p.outageEnd = time.Now()
		}
		p.workflows[path], p.lastSave = content, began
	}
	p.lastError = err
}

// awaitSave waits for a save that begins from now on, and returns when the last outage ended.
func (p *participant) awaitSave(t *testing.T) (outageEnd time.Time) {
	t.Helper()
	now := time.Now()
	systemd.Until(t, patience, "a workflow can be saved", func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		if outageEnd = p.outageEnd; p.lastSave.Before(now) {
			return errors.Join(errors.New("no save has succeeded"), p.lastError)
		}
		return nil
	})
	return outageEnd
}

func submit(t *testing.T, c *e2e.Client, graph e2e.Graph) string {
	t.Helper()
	var accepted struct {
		PromptID string `json:"prompt_id"`
	}
	systemd.Until(t, patience, "a job is accepted", func() error {
		_, err := request(c, "POST", "/prompt", map[string]any{"prompt": graph}, &accepted)
		return err
	})
	return accepted.PromptID
}

// submit queues a job that renders an image of its own colour.
func (p *participant) submit(t *testing.T, seconds float64) string {
	t.Helper()
	colour := p.next()
	id := submit(t, p.client, e2e.Slow(colour, imageSize, seconds, 10))
	p.mu.Lock()
	defer p.mu.Unlock()
	p.jobs[id] = colour
	return id
}

// awaitJob waits until a job has succeeded or failed.
func awaitJob(t *testing.T, c *e2e.Client, id string) e2e.Entry {
	t.Helper()
	var history map[string]e2e.Entry
	systemd.Until(t, patience, "job "+id+" has finished", func() error {
		_, err := request(c, "GET", "/history/"+id, nil, &history)
		if _, finished := history[id]; err == nil && !finished {
			return errors.New("it is not in the history")
		}
		return err
	})
	return history[id]
}

// awaitQueue waits until done accepts the participant's part of the queue.
func (p *participant) awaitQueue(t *testing.T, what string, done func(running, pending int) bool) {
	t.Helper()
	systemd.Until(t, patience, what, func() error {
		var queue struct {
			Running []any `json:"queue_running"`
			Pending []any `json:"queue_pending"`
		}
		_, err := request(p.client, "GET", "/queue", nil, &queue)
		if err == nil && !done(len(queue.Running), len(queue.Pending)) {
			return fmt.Errorf("%d running and %d waiting", len(queue.Running), len(queue.Pending))
		}
		return err
	})
}

// audit reads back every workflow, job and result. It reports each one that is lost, and forgets it.
func (p *participant) audit(t *testing.T) (checked, lost int) {
	t.Helper()
	p.awaitQueue(t, "the queue is empty", func(running, pending int) bool { return running+pending == 0 })
	p.mu.Lock()
	defer p.mu.Unlock()
	checked = len(p.workflows) + len(p.jobs)
	for _, path := range slices.Sorted(maps.Keys(p.workflows)) {
		if got, err := request(p.client, "GET", path, nil, nil); err != nil || strings.TrimSpace(string(got)) != p.workflows[path] {
			t.Errorf("lost the workflow %s: got %q, %v", path, got, err)
			delete(p.workflows, path)
		}
	}
	for id, colour := range p.jobs {
		if err := p.checkResult(id, colour); err != nil {
			t.Errorf("lost job %s: %v", id, err)
			delete(p.jobs, id)
		}
	}
	return checked, checked - len(p.workflows) - len(p.jobs)
}

func (p *participant) checkResult(id string, colour int) error {
	var history map[string]e2e.Entry
	raw, err := request(p.client, "GET", "/history/"+id, nil, &history)
	if err != nil {
		return err
	}
	images := history[id].Outputs["9"]["images"]
	if history[id].Status.Str != "success" || len(images) != 1 {
		return fmt.Errorf("its history is %s", raw)
	}
	image, err := request(p.client, "GET", images[0].Path(), nil, nil)
	if err != nil {
		return err
	}
	return e2e.Uniform(image, colour, imageSize)
}
