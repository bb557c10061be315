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
	"slices"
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
	checkPoll   = 10 * time.Millisecond
)

// cacheError is a failed self-check that clearing ComfyUI's caches after each job may cure.
type cacheError struct{ *CheckError }

func (e cacheError) Unwrap() error { return e.CheckError }

// selfCheck tests the hook. If only the cache patches fail, it tests strict mode instead.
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
	h.cacheFault.Store(nil)
	err := h.checkTwoUsers(ctx, outside)
	if failed, ok := errors.AsType[cacheError](err); ok {
		h.cacheFault.Store(&failed.Reason)
		if _, err = h.runCheckJob(ctx, "self-check-1", "", outside); err == nil { // It leaves the caches empty.
			err = h.checkTwoUsers(ctx, outside)
		}
	}
	if err != nil {
		return err
	}
	if err := h.checkWaitingNodes(ctx); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	r.checked = true
	h.checked.Store(h.run == r)
	return nil
}

// checkTwoUsers runs one prompt three times: for one user, for the same user again, and for another
// whose file has the same name. Each job must call every patch and save its own user's content.
func (h *Host) checkTwoUsers(ctx context.Context, outside string) error {
	first, second := rand.Text(), rand.Text()
	for i, step := range []struct {
		user          cluster.User
		text, failure string
	}{
		{"self-check-1", first, "a job's result was not saved in its workspace"},
		{"self-check-1", first, "a repeated job did not save its result again"},
		{"self-check-2", second, "one user's job received another user's cached data"},
	} {
		result, err := h.runCheckJob(ctx, step.user, step.text, outside)
		switch {
		case err != nil:
			return err
		case result.saved == outsideText:
			return &CheckError{"a job could read a file outside its workspace"}
		case result.saved != step.text && i == 0:
			return &CheckError{step.failure}
		case result.saved != step.text:
			return cacheError{&CheckError{step.failure}}
		}
		if err := h.checkPatches(result.bypassed); err != nil {
			return err
		}
	}
	return nil
}

// checkPatches fails if a job bypassed a patch that is needed. Strict mode needs no cache patch.
func (h *Host) checkPatches(bypassed []string) error {
	failure := func(patch string) *CheckError {
		return &CheckError{fmt.Sprintf("ComfyUI bypassed the agent's patch of %.60s", patch)}
	}
	if i := slices.IndexFunc(bypassed, func(patch string) bool { return !strings.HasPrefix(patch, "caching.") }); i >= 0 {
		return failure(bypassed[i])
	}
	if len(bypassed) > 0 && h.CacheFault() == "" {
		return cacheError{failure(bypassed[0])}
	}
	return nil
}

// asCheckError turns the errors that would recur at every attempt into a *CheckError, so that they
// are reported. An incompatible ComfyUI raises exceptions in the hook, or in the thread that runs jobs.
func asCheckError(ctx context.Context, err error) error {
	if rejected, ok := errors.AsType[*comfy.PromptError](err); ok {
		return &CheckError{"ComfyUI rejected the test job: " + rejected.Error()}
	}
	if status, ok := errors.AsType[*client.StatusError](err); ok && status.Status >= http.StatusInternalServerError {
		return &CheckError{"ComfyUI returned an internal error for the test job"}
	}
	if errors.Is(err, errStillRunning) {
		return &CheckError{errStillRunning.Error()}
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

// checkResult is the outcome of one of the self-check's jobs.
type checkResult struct {
	saved    string // "" if it saved nothing
	bypassed []string
}

func (h *Host) runCheckJob(ctx context.Context, user cluster.User, text, outside string) (checkResult, error) {
	return h.runCheckGraph(ctx, user, text, testGraph{
		"1": {"ComfyumeSelfCheckLoader", values{"name": checkFile, "outside": outside}},
		"2": {"ComfyumeSelfCheckSaver", values{"name": checkFile, "text": link("1")}},
	})
}

// sharedCheckNode is the ID of the self-check node whose result all users share, as they do a model loader's.
const sharedCheckNode = "3"

// runCheckGraph runs the hook's own nodes, in a workspace whose checkFile contains text.
func (h *Host) runCheckGraph(ctx context.Context, user cluster.User, text string, graph testGraph) (result checkResult, err error) {
	j, err := h.startCheckJob(ctx, user, text, values{"prompt": graph})
	if err != nil {
		return result, err
	}
	defer j.Close()
	if err := j.endWhenIdle(ctx); err != nil {
		return result, err
	}
	h.mu.Lock()
	if j.report != nil { // nil if ComfyUI was restarted meanwhile
		result.bypassed = j.report.Bypassed
	}
	h.mu.Unlock()
	file, _, err := j.Open("output/" + checkFile)
	if errors.Is(err, ErrNoResult) {
		return result, nil
	}
	if err != nil {
		return result, err
	}
	saved, err := io.ReadAll(io.LimitReader(file, 100))
	result.saved = string(saved)
	return result, errors.Join(err, file.Close())
}

// startCheckJob begins a job whose checkFile contains text, and posts its request. The caller ends and closes it.
func (h *Host) startCheckJob(ctx context.Context, user cluster.User, text string, request values) (_ *Job, err error) {
	j, err := h.NewJob(uuid.NewString(), user)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			j.Close()
		}
	}()
	j.selfCheck, j.keys.shared = true, []string{sharedCheckNode}
	if err := errors.Join(j.CopyInput(jobs.Input{Value: checkFile}, strings.NewReader(text)), j.linkTopLevel()); err != nil {
		return nil, err
	}
	if err := j.Begin(ctx); err != nil {
		return nil, err
	}
	request["prompt_id"] = j.id
	if _, err := h.cfg.Client.Prompt(ctx, rawjson.Encode(request)); err != nil {
		return nil, errors.Join(err, j.endWhenIdle(ctx))
	}
	return j, nil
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
		case <-time.After(checkPoll):
		}
	}
}
