package outcome

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/dustin/go-humanize"
)

// Record is what is known of a job's run, and how that stands in history.
type Record struct {
	Row     jobs.Job             // without what has changed of it since it was taken
	Req     *comfy.PromptRequest // as the user sent it
	Begun   bool
	Class   string                    // of the node that runs
	Ran     []string                  // nodes that were executed, in order
	Told    map[string]events.Message // by type: start, cached and ends, with the user's id
	Outputs rawjson.Object            // by node, with the user's names
}

// Ending is how a job ended: for the row and as a message for pages.
type Ending struct {
	State   jobs.State
	Failure *jobs.Failure
	last    events.Message
	// OutOfMemory says that it may end better on a larger GPU.
	OutOfMemory bool
	Unread      error // why ComfyUI's report of an error could not be read
}

// Ending reads how it went from history, or from what was heard. stopped says that its
// user stopped it, on is the GPU.
func (r *Record) Ending(past *comfy.HistoryEntry, stopped bool, on jobs.Memory) Ending {
	last, told := r.lastWord()
	failure, failed := r.Told[events.TypeExecutionError]
	switch {
	case stopped, past != nil && past.Status.Interrupted(), past == nil && told && last.Type == events.TypeExecutionInterrupted:
		return r.Interrupted()
	case failed && len(r.Outputs) == 0: // also when a ComfyUI calls it a success: a node was blocked, or needed itself
		return r.errored(failure, on)
	case past != nil && past.Status.Succeeded(), past == nil && told && last.Type == events.TypeExecutionSuccess:
		m, ok := r.Told[events.TypeExecutionSuccess]
		if !ok {
			m = events.ExecutionSuccess(r.Row.ID.Prompt, time.Now().UnixMilli())
		}
		return Ending{State: jobs.Done, last: m}
	case failed:
		return r.errored(failure, on)
	}
	return r.Failed(jobs.Failure{Type: "execution_error", Message: jobs.Because(jobs.WhyUnexplained)})
}

// Interrupted is the end of a job that its user stopped.
func (r *Record) Interrupted() Ending {
	m, ok := r.Told[events.TypeExecutionInterrupted]
	if !ok {
		d := events.InterruptedData{PromptID: r.Row.ID.Prompt, Timestamp: time.Now().UnixMilli()}
		if n := len(r.Ran); n > 0 {
			d.NodeID, d.NodeType, d.Executed = r.Ran[n-1], r.Class, r.Ran[:n-1]
		}
		m = events.ExecutionInterrupted(d)
	}
	return Ending{State: jobs.Cancelled, last: m}
}

// Failed is the end of a job for a reason of our own finding.
func (r *Record) Failed(f jobs.Failure) Ending {
	d := events.ExecutionErrorData{
		PromptID: r.Row.ID.Prompt, NodeID: f.NodeID, NodeType: f.NodeType, Executed: r.Ran,
		ExceptionType: f.Type, ExceptionMessage: f.Message.Say() + "\n", Timestamp: time.Now().UnixMilli(),
	}
	return Ending{State: jobs.Failed, Failure: &f, last: events.ExecutionError(d.WithErrorID())}
}

// errored is the end of a job as ComfyUI tells it. The message is written anew,
// since pages are strict about its fields.
func (r *Record) errored(m events.Message, on jobs.Memory) Ending {
	var e events.ExecutionErrorData
	if err := m.Decode(&e); err != nil {
		end := r.Failed(jobs.Failure{Type: "execution_error", Message: jobs.Because(jobs.WhyUnreadable)})
		end.Unread = err
		return end
	}
	e.Timestamp = cmp.Or(e.Timestamp, time.Now().UnixMilli()) // that a node was blocked is told without
	summary := e.ExceptionMessage
	if r.Req != nil { // Staff see the row without the prompt that identifies its keys. The history keeps the whole error.
		summary = saved.RemoveKeysFromText(summary, nil, r.Req.Prompt)
	}
	f := &jobs.Failure{Type: e.ExceptionType, Message: jobs.Said(strings.TrimSpace(summary)), NodeID: e.NodeID, NodeType: e.NodeType}
	if libraryOutOfMemory(e) {
		e.ExceptionType = "torch.OutOfMemoryError" // The advice is chosen by type.
	}
	if e.OutOfMemory() {
		return r.tooLarge(e, on)
	}
	return Ending{State: jobs.Failed, Failure: f, last: events.ExecutionError(e.WithErrorID())}
}

// Ended reports whether a message told how the job ended.
func (r *Record) Ended() bool {
	_, ok := r.lastWord()
	return ok
}

// lastWord is the message that told how the job ended. That of an error may have
// been about one node of a run that went well.
func (r *Record) lastWord() (events.Message, bool) {
	for _, typ := range []string{events.TypeExecutionSuccess, events.TypeExecutionInterrupted, events.TypeExecutionError} {
		if m, ok := r.Told[typ]; ok {
			return m, true
		}
	}
	return events.Message{}, false
}

// tooLarge is the end of a job for which no GPU has enough memory.
func (r *Record) tooLarge(e events.ExecutionErrorData, m jobs.Memory) Ending {
	where := ""
	if m.Device != "" {
		where = " (" + m.Device
		if m.VRAM > 0 {
			where += ", " + humanize.IBytes(uint64(m.VRAM))
		}
		where += ")"
	}
	advice := jobs.Because(jobs.WhyTooLarge, where)
	e.ExceptionMessage = strings.TrimRight(e.ExceptionMessage, "\n") + "\n" + advice.Say() + "\n"
	f := &jobs.Failure{Type: e.ExceptionType, Message: advice, NodeID: e.NodeID, NodeType: e.NodeType}
	return Ending{State: jobs.Failed, Failure: f, last: events.ExecutionError(e), OutOfMemory: true}
}

// Entry composes what the user's history says.
func (r *Record) Entry(e Ending, past *comfy.HistoryEntry) comfy.HistoryEntry {
	now := time.Now().UnixMilli()
	start, ok := r.Told[events.TypeExecutionStart]
	if !ok {
		start = events.ExecutionStart(r.Row.ID.Prompt, now)
	}
	messages := []comfy.HistoryMessage{comfy.HistoryMessage(start)}
	cached, ok := r.Told[events.TypeExecutionCached]
	if !ok && r.Begun && past != nil {
		cached, ok = events.ExecutionCached(nil, r.Row.ID.Prompt, now), true
	}
	if ok {
		messages = append(messages, comfy.HistoryMessage(cached))
	}
	status := comfy.HistoryStatus{StatusStr: comfy.HistoryError, Messages: append(messages, comfy.HistoryMessage(e.last))}
	if e.State == jobs.Done {
		status.StatusStr, status.Completed = comfy.HistorySuccess, true
	}
	h := comfy.HistoryEntry{Prompt: r.tuple(), Outputs: r.Outputs, Status: status, Used: Used(&r.Row)}
	if past != nil {
		h.Prompt.Outputs, h.Meta, h.Used.UnappliedLoRAs = past.Prompt.Outputs, past.Meta, past.Used.UnappliedLoRAs
	}
	return h
}

// Used is which files a job is made of: who runs it again is told if they are others then.
func Used(j *jobs.Job) comfy.Used {
	u := comfy.Used{Inputs: map[string]string{}, Models: map[string]string{}}
	for _, in := range j.Inputs {
		if in.Name != "" { // the others are only guesses
			u.Inputs[in.Value] = string(in.Ref)
		}
	}
	for i, name := range j.Models[:min(len(j.Models), len(j.Recipe.Prints))] {
		u.Models[name] = j.Recipe.Prints[i]
	}
	return u
}

// tuple is the prompt as its user sent it.
func (r *Record) tuple() comfy.QueueItem {
	extra, err := rawjson.ParseObject(r.Req.ExtraData)
	if err != nil {
		extra = nil // none was sent
	}
	extra = slices.Clone(extra)
	extra.Set("create_time", json.RawMessage(strconv.FormatInt(r.Row.Created, 10)))
	if r.Row.ClientID != "" {
		extra.Set("client_id", rawjson.Encode(r.Row.ClientID))
	}
	return comfy.QueueItem{Number: float64(r.Row.Number), PromptID: r.Row.ID.Prompt, Prompt: r.Req.Prompt, ExtraData: extra.Bytes()}
}

// Bounded is a preview item that fits a row: whole, or the names alone, or none.
func Bounded(preview json.RawMessage) json.RawMessage {
	if len(preview) <= jobs.MaxPreview {
		return preview
	}
	fields, err := rawjson.ParseObject(preview)
	if err != nil {
		return nil
	}
	var out rawjson.Object
	for _, key := range []string{"filename", "subfolder", "type", "nodeId", "mediaType"} {
		v, ok := fields.Lookup(key)
		if !ok {
			return nil
		}
		out.Set(key, v)
	}
	if short := out.Bytes(); len(short) <= jobs.MaxPreview {
		return short
	}
	return nil
}
