package jobs

import (
	"fmt"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// Reason is why something happened to a job. One of ours is a code with what it names,
// "=cancelled:admin": rows are compared between nodes, and a sentence in them could never
// be worded better. Anything else is what somebody said, a ComfyUI for example.
type Reason string

// Code is one of the sentences below.
type Code string

// Because makes a Reason of ours.
func Because(c Code, named ...any) Reason {
	out := "=" + string(c)
	for _, n := range named {
		out += ":" + escape.Replace(fmt.Sprint(n))
	}
	return Reason(out)
}

var (
	escape   = strings.NewReplacer("%", "%25", ":", "%3A")
	unescape = strings.NewReplacer("%25", "%", "%3A", ":")
)

// Said is a Reason in somebody else's words, which never pass for one of ours.
func Said(words string) Reason { return Reason(strings.TrimLeft(words, "=")) }

// The codes. These take a job from its worker, hold or cancel it.
const (
	WhyCancelled     Code = "cancelled"
	WhyRestarted     Code = "restarted"
	WhySilent        Code = "silent"
	WhyVanished      Code = "vanished"
	WhyUnbegun       Code = "unbegun"
	WhyDemo          Code = "demo"
	WhyClassEnds     Code = "class-ends"
	WhyOvertaken     Code = "overtaken"
	WhyFreeElsewhere Code = "free-elsewhere"
	WhyWorkerPaused  Code = "worker-paused"
	WhyHeldUp        Code = "held-up"
	WhyMoreMemory    Code = "more-memory"
	WhySignIn        Code = "sign-in"
	WhySalvaged      Code = "salvaged"
	WhyDailyYields   Code = "daily-yields"
)

// These are what a worker says when it gives a job back.
const (
	WhyUnsent         Code = "unsent"
	WhyStoppedHere    Code = "stopped-here"
	WhyTrouble        Code = "trouble"
	WhyNodeStopped    Code = "node-stopped"
	WhyResultGone     Code = "result-gone"
	WhyResultMissing  Code = "result-missing"
	WhyResultUnread   Code = "result-unread"
	WhyResultName     Code = "result-name"
	WhyNoAnswer       Code = "no-answer"
	WhyNoProgress     Code = "no-progress"
	WhyForgotten      Code = "forgotten"
	WhyInputsRefused  Code = "inputs-refused"
	WhyInputAway      Code = "input-away"
	WhyAside          Code = "aside"
	WhyComfyRestarted Code = "comfyui-restarted"
	WhyComfyStopped   Code = "comfyui-stopped"
	WhyDrained        Code = "drained"
	WhyReclaimed      Code = "reclaimed"
	WhySays           Code = "says"
)

// And these are why a job failed.
const (
	WhyThrice        Code = "thrice"
	WhyNoRerun       Code = "no-rerun"
	WhyUnusable      Code = "unusable"
	WhyFolderMissing Code = "folder-missing"
	WhyFolderRenamed Code = "folder-renamed"
	WhyInputMissing  Code = "input-missing"
	WhyInputRefused  Code = "input-refused"
	WhyInputTooLarge Code = "input-too-large"
	WhyTooOld        Code = "too-old"
	WhyRefused       Code = "refused"
	WhyUnexplained   Code = "unexplained"
	WhyUnreadable    Code = "unreadable"
	WhyTooLarge      Code = "too-large"
	WhyNoSpace       Code = "no-space"
)

// sentences is how they read: the one place where they are worded. A code that was
// released stays, with as many things named.
var sentences = map[Code]string{
	WhyCancelled:     "cancelled by %s",
	WhyRestarted:     "its worker was restarted",
	WhySilent:        "its worker stopped answering",
	WhyVanished:      "its machine is gone",
	WhyUnbegun:       "its worker went away before it began",
	WhyDemo:          "it was stopped for the instructor's demo and keeps its place",
	WhyClassEnds:     "it was stopped because the class ends; it keeps its place",
	WhyOvertaken:     "another was put before it",
	WhyFreeElsewhere: "another GPU is free for it",
	WhyWorkerPaused:  "its worker is paused or drained",
	WhyHeldUp:        "it was taken back before it began",
	WhyMoreMemory:    "it was too large for the memory of %s; it goes to a GPU with more",
	WhySignIn:        "sign in again",
	WhySalvaged:      "brought back from a history that was left behind",
	WhyDailyYields:   "this daily gave its GPU back; it is rendered later",

	WhyUnsent:         "ComfyUI stopped before it was sent this job",
	WhyStoppedHere:    "ComfyUI stopped while running this job",
	WhyTrouble:        "The GPU worker had a problem with this job",
	WhyNodeStopped:    "this node was stopped",
	WhyResultGone:     "a stored result was not there when it was checked",
	WhyResultMissing:  "ComfyUI named a result that it does not have any more",
	WhyResultUnread:   "a result could not be read from ComfyUI",
	WhyResultName:     "ComfyUI made %q and gives no file of that name back. Choose a plain filename prefix.",
	WhyNoAnswer:       "ComfyUI does not answer when it is sent this job",
	WhyNoProgress:     "it showed no progress for %s on %s",
	WhyForgotten:      "ComfyUI has lost this job",
	WhyInputsRefused:  "ComfyUI did not take its input files",
	WhyInputAway:      "its input file %q is on a machine that does not answer",
	WhyAside:          "its worker takes no more jobs: %s",
	WhyComfyRestarted: "ComfyUI was restarted by %s",
	WhyComfyStopped:   "ComfyUI was stopped by %s",
	WhyDrained:        "its machine was drained by %s",
	WhyReclaimed:      "its GPU was reclaimed by the provider; it starts again elsewhere",
	WhySays:           "%s says: %s",

	WhyThrice:        "Tried three times without a result. Last: %s",
	WhyNoRerun:       "Its worker was lost (%s). It uses paid API nodes, so it was not run again by itself.",
	WhyUnusable:      "This workflow cannot be run: %s",
	WhyFolderMissing: "The folder %q is none of your inputs, or is empty. Upload its files first.",
	WhyFolderRenamed: "ComfyUI took %q of the folder %q under another name, by which its nodes do not find it. Give it a plain name.",
	WhyInputMissing:  "The input file %q is not stored any more. Upload it again.",
	WhyInputTooLarge: "The input file %q is over this GPU's upload limit. Ask your instructor to raise ComfyUI's --max-upload-size, or use a smaller file.",
	WhyInputRefused:  "ComfyUI did not take the input file %q (answer %s). It may be too large.",
	WhyTooOld:        "This ComfyUI is too old: it does not accept prompt ids. Version 0.3.45 or newer is needed.",
	WhyRefused:       "ComfyUI did not take this workflow (answer %s).",
	WhyUnexplained:   "ComfyUI ended this workflow without saying why.",
	WhyUnreadable:    "ComfyUI reported an error that cannot be read.",
	WhyTooLarge:      "The GPU ran out of memory%s, and no other GPU here has more. Use a smaller picture or batch, fewer frames, or a smaller model, then queue again.",
	WhyNoSpace:       "The machines that keep files have no room for a result of this job. Tell the instructor.",
}

// Say is the reason as people read it.
func (r Reason) Say() string {
	ours, is := strings.CutPrefix(string(r), "=")
	code, rest, _ := strings.Cut(ours, ":")
	words, known := sentences[Code(code)]
	if !is || !known {
		return string(r)
	}
	named := make([]any, strings.Count(words, "%"))
	for i := range named {
		var one string
		one, rest, _ = strings.Cut(rest, ":")
		named[i] = Reason(unescape.Replace(one)).Say()
	}
	return fmt.Sprintf(words, named...)
}

// WithWorkerName replaces a worker's ID with its display name in a reason that names the worker. It
// leaves the reason unchanged if name is empty.
func (r Reason) WithWorkerName(id cluster.WorkerID, name string) Reason {
	rest, ours := strings.CutPrefix(string(r), "=")
	parts := strings.Split(rest, ":")
	if !ours || name == "" || len(parts) != 3 {
		return r
	}
	switch code, first, second := Code(parts[0]), unescape.Replace(parts[1]), unescape.Replace(parts[2]); {
	case code == WhyNoProgress && second == string(id):
		return Because(code, first, name)
	case code == WhySays: // how the reasons of a GPU-only node arrive
		return Because(code, first, Reason(second).WithWorkerName(id, name))
	}
	return r
}

func (r Reason) clip() Reason { return Reason(cluster.Clip(string(r), maxFailure)) }
