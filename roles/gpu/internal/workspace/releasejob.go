package workspace

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// testJob is one job of the release check. Unless it is cancelled, it saves one file.
type testJob struct {
	name    string // for error messages
	user    cluster.User
	graph   testGraph
	uploads map[string][]byte
	cancel  bool
	// inspect, if set, is called after the job has run and while its workspace is still in place.
	inspect func(context.Context) error
}

type (
	testGraph map[string]testNode
	testNode  struct {
		Class  string `json:"class_type"`
		Inputs values `json:"inputs"`
	}
	values map[string]any
)

// link refers to a node's first output.
func link(node string) []any { return []any{node, 0} }

// testResult is everything that a job's user receives.
type testResult struct {
	events, history, file []byte
	outputs               []comfy.FileItem // the saved files that the events announced
}

// maxTestResult bounds a test job's events, and its file, in bytes.
const maxTestResult = 16 << 20

var errNotCancelled = errors.New("a cancelled job kept running")

// run takes a job through its workspace as a worker does, and checks its events and history.
func (c *releaseCheck) run(ctx context.Context, job testJob) (result testResult, err error) {
	j, err := c.host.NewJob(uuid.NewString(), job.user)
	if err != nil {
		return result, err
	}
	defer j.Close()
	if err := c.submit(ctx, j, job); err != nil {
		return result, err
	}
	result, err = c.follow(ctx, j.id, job)
	if err != nil && !errors.Is(err, errNotCancelled) {
		return result, err
	}
	if job.inspect != nil {
		err = job.inspect(ctx)
	}
	if ended := j.endWhenIdle(ctx); ended != nil {
		return result, fmt.Errorf("could not end the %s: %w", job.name, ended)
	}
	switch {
	case err != nil, job.cancel:
		return result, err
	case j.History() == nil:
		return result, fmt.Errorf("the %s is missing from ComfyUI's history", job.name)
	case len(result.outputs) != 1:
		return result, fmt.Errorf("the %s's events did not include its result's file name", job.name)
	}
	result.history = j.History().Encode()
	file, _, err := j.Open(path.Join("output", result.outputs[0].Subfolder, result.outputs[0].Filename))
	if err != nil {
		return result, fmt.Errorf("the %s's result was not saved in its workspace: %w", job.name, err)
	}
	result.file, err = io.ReadAll(io.LimitReader(file, maxTestResult))
	return result, errors.Join(err, file.Close())
}

func (c *releaseCheck) submit(ctx context.Context, j *Job, job testJob) error {
	j.selfCheck = true // Such jobs never require a restart between users.
	for name, content := range job.uploads {
		ref := cluster.Ref(fmt.Sprintf("%x", sha256.Sum256(content))) // As in a real job, it sets the file's time.
		if err := j.CopyInput(jobs.Input{Value: name, Ref: ref}, bytes.NewReader(content)); err != nil {
			return err
		}
	}
	graph, err := job.graph.complete(c.info)
	if err != nil {
		return err
	}
	if err := j.Plan(graph, c.info, c.rooms.Saved(job.user)); err != nil {
		return err
	}
	if err := j.Begin(ctx); err != nil {
		return err
	}
	_, err = c.client.Prompt(ctx, rawjson.Encode(values{"prompt_id": j.id, "client_id": c.clientID, "prompt": graph.Bytes()}))
	if err != nil {
		return fmt.Errorf("ComfyUI rejected the %s: %s", job.name, rejection(err))
	}
	return nil
}

// complete gives required inputs that a newer release has added their defaults, as the frontend does.
func (g testGraph) complete(info *workflow.ObjectInfo) (*workflow.Graph, error) {
	parsed, err := workflow.ParseGraph(rawjson.Encode(g))
	if err != nil {
		return nil, err
	}
	for _, n := range parsed.Nodes {
		class, exists := info.Class(n.ClassType)
		if !exists {
			return nil, fmt.Errorf("ComfyUI has no %s node, which the self-check needs", n.ClassType)
		}
		for _, in := range slices.Concat(class.Inputs, class.Live(n)) {
			if _, given := n.Input(in.Name); given || in.Section != workflow.Required {
				continue
			}
			if in.Default != nil {
				g[n.ID].Inputs[in.Name] = in.Default
			} else if len(in.Options) > 0 {
				g[n.ID].Inputs[in.Name] = in.Options[0]
			}
		}
	}
	return workflow.ParseGraph(rawjson.Encode(g))
}

// rejection returns the most specific reason why a prompt was not queued.
func rejection(err error) string {
	if rejected, ok := errors.AsType[*comfy.PromptError](err); ok {
		for _, id := range slices.Sorted(maps.Keys(rejected.Nodes)) {
			if n := rejected.Nodes[id]; len(n.Errors) > 0 {
				return fmt.Sprintf("%s: %s: %s", n.ClassType, n.Errors[0].Message, n.Errors[0].Details)
			}
		}
	}
	return err.Error()
}

// follow reads a job's events until it has ended, and interrupts it if it is to be cancelled.
func (c *releaseCheck) follow(ctx context.Context, id string, job testJob) (result testResult, _ error) {
	missing := []string{events.TypeExecutionStart, events.TypeExecuting, events.TypeExecuted, events.TypeExecutionSuccess}
	if job.cancel {
		missing = []string{events.TypeExecutionStart, events.TypeExecutionInterrupted}
	}
	for {
		m, err := c.nextMessage(ctx, id, &result)
		if err != nil {
			return result, fmt.Errorf("ComfyUI did not send the %s's %s event: %w", job.name, missing[0], err)
		}
		switch {
		case m.Type == events.TypeExecutionError:
			return result, fmt.Errorf("the %s failed: %s", job.name, failureOf(m))
		case m.Type == events.TypeExecuted:
			result.outputs = append(result.outputs, savedFiles(m)...)
		case job.cancel && m.Type == events.TypeExecutionSuccess:
			return result, errNotCancelled
		case job.cancel && m.Type == events.TypeExecutionStart:
			if err := c.client.Interrupt(ctx, id); err != nil {
				return result, fmt.Errorf("could not cancel a job: %w", err)
			}
		}
		missing = slices.DeleteFunc(missing, func(name string) bool { return name == m.Type })
		if !m.Terminal() && !m.Ends() {
			continue
		}
		if len(missing) > 0 {
			return result, fmt.Errorf("ComfyUI did not send the %s's %s event", job.name, missing[0])
		}
		return result, nil
	}
}

// nextMessage returns a job's next message. It also records the events that name no job, because a
// worker passes those to the running job's user.
func (c *releaseCheck) nextMessage(ctx context.Context, id string, result *testResult) (events.Message, error) {
	for len(result.events) < maxTestResult {
		e, err := c.socket.Read(ctx)
		if err != nil {
			return events.Message{}, err
		}
		if e.Message == nil {
			result.events = append(result.events, e.Frame.Encode()...)
			continue
		}
		about, named := e.Message.PromptID()
		if !named || about == id {
			result.events = append(result.events, e.Message.Encode()...)
		}
		if about == id {
			return *e.Message, nil
		}
	}
	return events.Message{}, errors.New("too many other events")
}

func failureOf(m events.Message) string {
	var failure events.ExecutionErrorData
	if err := m.Decode(&failure); err != nil {
		return err.Error()
	}
	return failure.NodeType + ": " + strings.Join(strings.Fields(failure.ExceptionMessage), " ")
}

// savedFiles lists the results in an executed message. Loaders may report their inputs there too.
func savedFiles(m events.Message) (items []comfy.FileItem) {
	data, _ := rawjson.ParseObject(m.Data) // A malformed message lists nothing, which the caller reports.
	output, _ := data.Lookup("output")
	files, _ := comfy.OutputFiles(output)
	for _, f := range files {
		if f.Item.Type == "output" && !slices.Contains(items, f.Item) {
			items = append(items, f.Item)
		}
	}
	return items
}
