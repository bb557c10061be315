package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/written"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/dustin/go-humanize/english"
)

type submitCommand struct {
	File string `arg:"" completion-predictor:"file" help:"Workflow file in API format, or - for standard input."`
	User string `required:"" placeholder:"NAME" help:"Username to submit the job as."`
	Wait bool   `help:"Wait for the job to finish, and exit with code 1 if it fails."`
}

func (s *submitCommand) Run(ctx context.Context, t *terminal, g *grammar) error {
	body, err := s.body(t)
	if err != nil {
		return err
	}
	c, err := connect(t, g)
	if err != nil {
		return err
	}
	code, raw, err := c.raw(ctx, http.MethodPost, "/api/submit", url.Values{"user": {s.User}}, bytes.NewReader(body))
	if err != nil {
		return err
	}
	if code != http.StatusOK {
		return promptRefusal(code, raw)
	}
	var accepted struct {
		PromptID   string     `json:"prompt_id"`
		NodeErrors nodeErrors `json:"node_errors"`
	}
	raw = rawjson.Repair(raw) // An error can quote a NaN.
	if err := decodeResponse(raw, &accepted); err != nil {
		return err
	}
	if lines := accepted.NodeErrors.lines(); len(lines) > 0 {
		_, _ = fmt.Fprintf(t.err, "warning: the outputs that depend on these nodes will be skipped:\n%s\n", strings.Join(lines, "\n"))
	}
	if !s.Wait {
		if t.json {
			return t.emit(json.RawMessage(raw))
		}
		fmt.Fprintln(t.out, accepted.PromptID)
		return nil
	}
	fmt.Fprintf(t.err, "queued as %s; Ctrl-C stops waiting without cancelling the job\n", accepted.PromptID)
	return s.wait(ctx, c, accepted.PromptID)
}

// body wraps a bare graph into a request. What the page saves by itself is of
// another form, and that is said rather than sent.
func (s *submitCommand) body(t *terminal) ([]byte, error) {
	in := t.in
	if s.File != "-" {
		f, err := os.Open(s.File)
		if err != nil {
			return nil, fmt.Errorf("cannot read the workflow: %w", err)
		}
		defer f.Close()
		in = f
	}
	raw, err := io.ReadAll(in)
	if err != nil {
		return nil, fmt.Errorf("could not read the workflow: %w", err)
	}
	text, err := written.Text(raw)
	if err == nil {
		raw = rawjson.Repair([]byte(text)) // as the gateway does
		err = written.CheckJSON(raw)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %s", s.File, cluster.MessageOf(err))
	}
	var top map[string]json.RawMessage
	if err := json.Unmarshal(raw, &top); err != nil {
		return nil, fmt.Errorf("%s is not a workflow: expected a JSON object", s.File)
	}
	_, nodes := top["nodes"]
	_, links := top["links"]
	if nodes && links {
		return nil, fmt.Errorf("%s is not in API format: open it in ComfyUI, choose Workflow > Export (API), and submit the exported file", s.File)
	}
	if _, ok := top["prompt"]; ok {
		return raw, nil
	}
	return json.Marshal(map[string]json.RawMessage{"prompt": raw})
}

// promptRefusal reads either form of refusal: ComfyUI's, or the agent's own.
func promptRefusal(code int, raw []byte) error {
	var comfy struct {
		Error struct {
			Message string `json:"message"`
			Details string `json:"details"`
		} `json:"error"`
		NodeErrors nodeErrors `json:"node_errors"`
	}
	if json.Unmarshal(rawjson.Repair(raw), &comfy) != nil || comfy.Error.Message == "" {
		return refusal(code, raw)
	}
	lines := append([]string{join(comfy.Error.Message, comfy.Error.Details)}, comfy.NodeErrors.lines()...)
	return &exit{exitFailed, strings.Join(lines, "\n")}
}

// nodeErrors lists validation errors by node ID. A reply that accepts a prompt can have them too.
type nodeErrors map[string]struct {
	Class  string `json:"class_type"`
	Errors []struct {
		Message string `json:"message"`
		Details string `json:"details"`
	} `json:"errors"`
}

func (all nodeErrors) lines() (out []string) {
	for _, id := range slices.Sorted(maps.Keys(all)) {
		for _, e := range all[id].Errors {
			out = append(out, "  "+cluster.Plain(fmt.Sprintf("node %s (%s): %s", id, all[id].Class, join(e.Message, e.Details)), 2000))
		}
	}
	return out
}

func join(message, details string) string {
	if details == "" || strings.Contains(message, details) {
		return message
	}
	return strings.TrimSuffix(message, ".") + ": " + details
}

// pollEvery is how often a waiting submit asks.
const pollEvery = 250 * time.Millisecond

func (s *submitCommand) wait(ctx context.Context, c *client, prompt string) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	var said jobs.State
	for {
		var r admin.JobReport
		err := c.get(ctx, "/api/job", url.Values{"id": {s.User + "/" + prompt}}, &r)
		switch {
		case ctx.Err() != nil:
			fmt.Fprintf(c.err, "the job is still %s; %s\n", cmp.Or(r.Job.State, said, jobs.Pending), cure.ShowJob.Say(prompt))
			return nil
		case away(err) || cluster.CodeOf(err) == cluster.Unavailable:
			// The agent restarts; an accepted job survives that.
		case err != nil:
			return err
		case r.Job.State.Ended():
			return report(c, r)
		case r.Job.State != said:
			said = r.Job.State
			fmt.Fprintf(c.err, "%s\n", said)
		}
		select {
		case <-ctx.Done():
		case <-time.After(pollEvery):
		}
	}
}

func report(c *client, r admin.JobReport) error {
	if c.json {
		if err := c.emit(r); err != nil {
			return err
		}
	} else {
		took := time.Duration(r.Job.Ended-r.Job.Created) * time.Millisecond
		fmt.Fprintf(c.out, "%s %s after %s, %s\n", r.Job.Prompt, r.Job.State, took.Round(10*time.Millisecond), english.Plural(int(r.Job.Outputs), "output", ""))
	}
	if r.Job.State == jobs.Done {
		return nil
	}
	return fmt.Errorf("job %s: %s", r.Job.State, r.Job.Reason)
}
