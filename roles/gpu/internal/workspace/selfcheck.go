package workspace

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// CheckError means that this ComfyUI cannot keep users' jobs apart, and must not be given any.
type CheckError struct{ Reason string }

func (e *CheckError) Error() string { return "the workspace self-check failed: " + e.Reason }

const (
	checkFile   = "comfyume-self-check.txt"
	outsideText = "outside"
)

// selfCheck runs one prompt three times: for one user, for the same user again, and for another
// whose file has the same name. Each job must save its own user's content.
func (h *Host) selfCheck(ctx context.Context, r *run) error {
	var status *client.StatusError
	if _, err := h.callEnd(ctx, ""); errors.As(err, &status) && status.Status != http.StatusConflict {
		return &CheckError{"ComfyUI could not load the agent's custom node"}
	} else if err != nil {
		return err
	}
	if err := h.saveTemplate(r); err != nil {
		return err
	}
	defer h.expireHomes(r, time.Now().Add(time.Hour))
	outside := ""
	if r.Landlock { // File permissions allow ComfyUI to read this, so only Landlock can stop it.
		outside = filepath.Join(h.cfg.Work, checkFile)
		if err := writeOutsideFile(h.cfg.Work); err != nil {
			return err
		}
	}
	first, second := rand.Text(), rand.Text()
	for _, step := range []struct {
		user          cluster.User
		text, failure string
	}{
		{"self-check-1", first, "a job's result was not saved in its workspace"},
		{"self-check-1", first, "a repeated job did not save its result again"},
		{"self-check-2", second, "one user's job received another user's cached data"},
	} {
		saved, err := h.runCheckJob(ctx, step.user, step.text, outside)
		var rejected *comfy.PromptError
		switch {
		case errors.As(err, &rejected):
			return &CheckError{"ComfyUI rejected the test job: " + rejected.Error()}
		case err != nil:
			return err
		case saved == outsideText:
			return &CheckError{"a job could read a file outside its workspace"}
		case saved != step.text:
			return &CheckError{step.failure}
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	r.checked = true
	h.checked.Store(h.run == r)
	return nil
}

// asCheckError turns the errors that would recur at every attempt into a *CheckError, so that they
// are reported. An incompatible ComfyUI raises exceptions in the hook, or in the thread that runs jobs.
func asCheckError(ctx context.Context, err error) error {
	if status, ok := errors.AsType[*client.StatusError](err); ok && status.Status >= http.StatusInternalServerError {
		return &CheckError{"ComfyUI returned an internal error for the test job"}
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return &CheckError{"the test job did not finish"}
	}
	return err
}

func writeOutsideFile(dir string) error {
	t, err := openTree(dir, agentOwner())
	if err != nil {
		return err
	}
	return errors.Join(t.RemoveAll(checkFile), t.write(checkFile, strings.NewReader(outsideText), 0o644, time.Now()), t.Close())
}

// runCheckJob returns the text that the job saved, or "" if it saved none.
func (h *Host) runCheckJob(ctx context.Context, user cluster.User, text, outside string) (string, error) {
	j, err := h.NewJob(uuid.NewString(), user)
	if err != nil {
		return "", err
	}
	defer j.Close()
	j.selfCheck = true
	if err := errors.Join(j.CopyInput(jobs.Input{Value: checkFile}, strings.NewReader(text)), j.linkTopLevel()); err != nil {
		return "", err
	}
	if err := j.Begin(ctx); err != nil {
		return "", err
	}
	node := func(class string, inputs map[string]any) any {
		return map[string]any{"class_type": class, "inputs": inputs}
	}
	_, postErr := h.cfg.Client.Prompt(ctx, rawjson.Encode(map[string]any{"prompt_id": j.id, "prompt": map[string]any{
		"1": node("ComfyumeSelfCheckLoader", map[string]any{"name": checkFile, "outside": outside}),
		"2": node("ComfyumeSelfCheckSaver", map[string]any{"name": checkFile, "text": []any{"1", 0}}),
	}}))
	if err := errors.Join(postErr, j.endWhenIdle(ctx)); err != nil {
		return "", err
	}
	file, _, err := j.Open("output/" + checkFile)
	if errors.Is(err, ErrNoResult) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	saved, err := io.ReadAll(io.LimitReader(file, 100))
	return string(saved), errors.Join(err, file.Close())
}

// endWhenIdle is End, repeated while ComfyUI is still running the job.
func (j *Job) endWhenIdle(ctx context.Context) error {
	for {
		err := j.End(ctx)
		var status *client.StatusError
		if !errors.As(err, &status) || status.Status != http.StatusConflict {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("ComfyUI is still running the job: %w", os.ErrDeadlineExceeded)
		case <-time.After(10 * time.Millisecond):
		}
	}
}
