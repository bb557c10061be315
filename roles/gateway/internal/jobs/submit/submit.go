// Package submit turns requests into jobs. Every entrance uses it, so validation, quotas, paid-node
// rules, shots and duplicate detection are implemented once. request.go lists each caller's rules.
//
// A job is committed before it is reported as queued, and its credentials are only ever held in memory.
// Errors are *comfy.PromptError, for refusals in ComfyUI's format, or *cluster.Error.
package submit

import (
	"context"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Config of a Service. All fields but Shots and Films are required.
type Config struct {
	*system.System
	Node         cluster.NodeID
	PriorityUser cluster.User // whose jobs get instructor priority
	Known        *capabilities.Known
	Media        *media.Store
	History      *jobview.Reader
	Shots        *shots.Index // nil: jobs keep their workflow ID and get a default title
	Films        Films        // nil: everyone has one film
	Limits       Limits
	Versions     Explainer
	Replies      Replies
}

// Limits describes users' accounts and the workshop's capacity.
type Limits interface {
	// CheckStorage refuses a user who has no room for results.
	CheckStorage(cluster.User) error
	// CheckAllowance refuses a user with TooManyQueued or TooMuchGPU.
	CheckAllowance(cluster.User) error
	// QueueLimits returns how many jobs a user may have queued, and how many may be waiting in all. 0 means no limit.
	QueueLimits(cluster.User) (own int, all uint64)
	// Workers counts the online GPUs, and reports whether a worker for paid services is online.
	Workers() (gpus int, paid bool)
	// AccountVersion changes when a username passes to someone else, or its sessions end.
	AccountVersion(cluster.User) string
}

// Explainer adds advice to a validation error. The gateway's is a minversion.Checker.
type Explainer interface {
	Explain(*comfy.PromptError, *comfy.PromptRequest)
}

// Replies is told of each job before it is committed. The gateway's is a replies.Tracker.
type Replies interface {
	Hold(client string, id jobs.ID) (replied func())
	Announce(client string, id jobs.ID, outputs []string) (committed func(added bool))
}

// Service is safe for concurrent use.
type Service struct {
	Config
	secrets     *secrets
	credentials *credentialCache
	reserved    reservations
	verdicts    verdicts
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{
		Config: cfg, secrets: &secrets{System: cfg.System, jobs: map[jobs.ID]secret{}}, verdicts: verdicts{to: map[jobs.ID]chan jobs.Failure{}},
		credentials: &credentialCache{System: cfg.System, limits: cfg.Limits, users: map[cluster.User]credentials{}},
	}
}

// Job has passed validation.
type Job struct {
	Command *jobs.Submit

	request Request
	checked checked
}

// Result describes a queued job. Command is nil if an earlier request queued it.
type Result struct {
	comfy.PromptResponse
	Command *jobs.Submit
}

// Submit queues one job.
func (s *Service) Submit(ctx context.Context, r Request) (Result, error) {
	if r.Prompt == nil {
		return s.resubmit(ctx, r)
	}
	job, err := s.Prepare(ctx, r)
	if err != nil {
		return Result{}, err
	}
	release, err := s.reserveOne(job)
	if err != nil {
		return Result{}, err
	}
	defer release()
	if err := s.claimShot(ctx, job); err != nil {
		return Result{}, err
	}
	return s.Enqueue(ctx, job)
}

// SubmitJSON is Submit with the body of a POST /prompt as r.Prompt.
func (s *Service) SubmitJSON(ctx context.Context, r Request, body []byte) (_ comfy.PromptResponse, err error) {
	if r.Prompt, err = comfy.ParsePromptRequest(body); err != nil {
		return comfy.PromptResponse{}, err
	}
	queued, err := s.Submit(ctx, r)
	return queued.PromptResponse, err
}

// SubmitBatch queues one or more jobs of one user, and returns their prompt IDs. All are checked before
// the first is queued. If a later one fails nevertheless, the earlier IDs are returned with the error.
func (s *Service) SubmitBatch(ctx context.Context, requests []Request) (queued []string, _ error) {
	var batch []*Job
	for _, r := range requests {
		job, err := s.Prepare(ctx, r)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(batch, job.sameAs) {
			return nil, cluster.Errorf(cluster.Invalid, "Two of these variations would be the same. Enter a different value for each.")
		}
		batch = append(batch, job)
	}
	release, err := s.Reserve(requests[0].User, batch)
	if err != nil {
		return nil, err
	}
	defer release()
	for _, job := range batch {
		result, err := s.Enqueue(ctx, job)
		if err != nil {
			return queued, err
		}
		queued = append(queued, result.PromptID)
	}
	return queued, nil
}

// Prepare applies the caller's rules to r.Prompt, and builds the job without queueing it.
func (s *Service) Prepare(ctx context.Context, r Request) (*Job, error) {
	rules := r.Caller.rules()
	if len(r.Prompt.ClientID) > jobview.MaxClientID {
		return nil, comfy.NewPromptError("invalid_client_id", "Invalid client_id", fmt.Sprintf("Use at most %d bytes.", jobview.MaxClientID))
	}
	if r.Prompt.PromptID == "" || rules.deferred {
		r.Prompt.PromptID = uuid.NewString()
	}
	if err := s.Authorise(ctx, r); err != nil {
		return nil, err
	}
	w, err := s.validate(r.Caller, r.User, r.Prompt)
	if err != nil {
		return nil, err
	}
	if rules.whole && len(w.nodeErrors) > 0 {
		return nil, comfy.OutputsFailed(w.nodeErrors, nil)
	}
	cmd, err := s.buildCommand(ctx, r, w)
	if err != nil {
		return nil, err
	}
	if rules.paid == noPaidNodes && cmd.APINodes {
		return nil, ErrPaidNodes
	}
	if err := s.refuseDuplicate(r, cmd); err != nil {
		return nil, err
	}
	return &Job{cmd, r, w}, nil
}

// Enqueue commits a job whose place has been reserved.
func (s *Service) Enqueue(ctx context.Context, job *Job) (Result, error) {
	cmd, req, w, paid := job.Command, job.request.Prompt, job.checked, job.request.Caller.rules().paid
	if err := s.Media.KeepSources(ctx, cmd); cluster.CodeOf(err) == cluster.Quota {
		return Result{}, roomError(err)
	} else if err != nil {
		return Result{}, CommitError(err)
	}
	if len(req.Secrets) > 0 {
		// Before the commit: the worker may ask the moment it is assigned.
		s.secrets.put(cmd.ID, req.Secrets)
		cmd.Secrets = s.Node
		if paid == ownCredentials || paid == requiredKey {
			defer s.resumeHeld(cmd.ID.User, req.Secrets)
		}
	}
	replied := s.Replies.Hold(req.ClientID, cmd.ID)
	defer replied()
	var verdict chan jobs.Failure
	if s.expectsVerdict(w.graph, w.info) {
		verdict = s.verdicts.expect(cmd.ID)
	}
	committed := s.Replies.Announce(req.ClientID, cmd.ID, w.outputs)
	var accepted jobs.Accepted
	out, err := web.Commit(ctx, s.Propose, cmd)
	s.keepOnlyNeeded(cmd.ID, err)
	if err == nil {
		err = out.Decode(&accepted)
	}
	committed(err == nil && !accepted.Replay)
	if err != nil {
		s.verdicts.cancel(cmd.ID)
		return Result{}, CommitError(err)
	}
	if verdict != nil {
		if err := s.awaitVerdict(ctx, cmd.ID, verdict); err != nil {
			return Result{}, err
		}
	}
	if paid == ownCredentials && reliesOnMemory(ctx) {
		s.credentials.set(cmd.ID.User, req.Secrets)
	}
	return Result{comfy.PromptResponse{PromptID: req.PromptID, Number: float64(jobview.QueueBase + accepted.Number), NodeErrors: w.nodeErrors}, cmd}, nil
}

// Ended drops an ended job's credentials. It reports whether a waiting request will report the job's
// failure, in which case the sockets don't.
func (s *Service) Ended(j *jobs.Job) (answered bool) {
	if tokens, held := s.Secrets(j.ID); held && jobview.SignInRejected(j.Failure) {
		s.credentials.forget(j.ID.User, tokens)
	}
	s.secrets.drop(j.ID)
	return j.State == jobs.Failed && j.Started == 0 && j.Failure != nil && s.verdicts.deliver(j.ID, *j.Failure)
}
