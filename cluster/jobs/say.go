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

// Is reports whether r is our reason with this code.
func (r Reason) Is(c Code) bool {
	head, _, _ := strings.Cut(string(r), ":")
	return Reason(head) == Because(c)
}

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
	WhyMissingRoute  Code = "missing-route"
)

// These are what a worker says when it gives a job back.
const (
	WhyUnsent         Code = "unsent"
	WhyFreshStart     Code = "fresh_start"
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
	WhyOutOfRAM       Code = "out-of-ram"
	WhyVolumeStalled  Code = "volume-stalled"
	WhyNeededRestart  Code = "needed-restart"
	WhyGPUError       Code = "gpu-error"
	WhyInputsSlow     Code = "inputs-slow"
	WhyResultsSlow    Code = "results-slow"
	WhyServerDiskFull Code = "server-disk-full"
	WhyGPUDiskFull    Code = "gpu-disk-full"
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
	WhyOverQuota     Code = "over-quota"
	WhyTooManyFiles  Code = "too-many-files"

	WhyTooLargeForRAM Code = "too-large-for-ram"
	WhyModelDenied    Code = "model-denied"
	WhyGPUFailed      Code = "gpu-failed"
	WhyFillsGPUDisk   Code = "fills-gpu-disk"
	WhyOddSize        Code = "odd-size"
	WhyNaN            Code = "nan"
)

// sentences is how they read: the one place where they are worded. A code that was
// released stays, with as many things named.
var sentences = map[Code]string{
	WhyCancelled:     "cancelled by %s",
	WhyRestarted:     "the GPU was restarted",
	WhySilent:        "the GPU stopped responding",
	WhyVanished:      "the GPU machine went offline",
	WhyUnbegun:       "the GPU went offline before the job started",
	WhyDemo:          "stopped for the instructor's demo; the job keeps its position in the queue",
	WhyClassEnds:     "stopped because class is ending; the job keeps its position in the queue",
	WhyOvertaken:     "another job was moved ahead of this one",
	WhyFreeElsewhere: "moved to another GPU that became available",
	WhyWorkerPaused:  "the assigned GPU is paused",
	WhyHeldUp:        "returned to the queue before starting",
	WhyMoreMemory:    "ran out of memory on %s; moving to a GPU with more memory",
	WhySignIn:        "this job needs your Comfy.org key again. Open Film or ComfyUI in the browser that has it",
	WhySalvaged:      "recovered from an earlier copy of the workshop data",
	WhyDailyYields:   "this overnight render was interrupted and will run again later",
	WhyMissingRoute:  "This job was stopped because its %s node made no progress for a minute. The node seems to be waiting for a control of the node pack %s that doesn't work in this workshop. Remove or bypass the node, then run the workflow again.",

	WhyUnsent:         "ComfyUI stopped before it received this job",
	WhyFreshStart:     "waiting for ComfyUI to restart, which keeps earlier jobs' data out of this one",
	WhyStoppedHere:    "ComfyUI stopped while running this job",
	WhyTrouble:        "an unexpected error occurred on the GPU machine",
	WhyNodeStopped:    "the GPU machine was stopped",
	WhyResultGone:     "a result file was lost before the job finished",
	WhyResultMissing:  "ComfyUI reported a result file that no longer exists",
	WhyResultUnread:   "a result file could not be retrieved from ComfyUI",
	WhyResultName:     "ComfyUI saved %q, but the file couldn't be retrieved. Use a simpler filename prefix.",
	WhyNoAnswer:       "ComfyUI did not respond when this job was submitted",
	WhyNoProgress:     "no progress for %s on %s",
	WhyForgotten:      "ComfyUI lost track of this job",
	WhyInputsRefused:  "ComfyUI rejected the job's input files",
	WhyInputAway:      "the input file %q is on a machine that is not responding",
	WhyAside:          "the GPU is no longer accepting jobs: %s",
	WhyComfyRestarted: "ComfyUI was restarted by %s",
	WhyComfyStopped:   "ComfyUI was stopped by %s",
	WhyDrained:        "the GPU machine was paused by %s",
	WhyReclaimed:      "the cloud provider reclaimed the GPU; the job will restart on another one",
	WhySays:           "%s says: %s",
	WhyOutOfRAM:       "ComfyUI ran out of system memory (RAM) and was restarted",
	WhyVolumeStalled:  "the GPU machine's shared volume stopped responding; the job keeps its position in the queue",
	WhyNeededRestart:  "ComfyUI needed a restart; the job keeps its position in the queue",
	WhyGPUError:       "the GPU failed during this job (%s); it will be retried once",
	WhyInputsSlow:     "the job's input files took too long to reach the GPU machine",
	WhyResultsSlow:    "the job's results took too long to reach a storage server",
	WhyServerDiskFull: "the workshop's disk was too full to store the job's results",
	WhyGPUDiskFull:    "the disk on the GPU machine %s is full; the job keeps its position in the queue",

	WhyThrice:        "Failed after three attempts. Last error: %s",
	WhyNoRerun:       "The job was interrupted (%s) and may have been charged. It uses paid nodes, so it wasn't retried automatically.",
	WhyUnusable:      "This workflow can't run: %s",
	WhyFolderMissing: "The input folder %q is missing or empty. Upload its files first.",
	WhyFolderRenamed: "ComfyUI renamed %q in the folder %q, so the workflow can't find it. Give the file a simpler name.",
	WhyInputMissing:  "The input file %q is no longer available. Upload it again.",
	WhyInputTooLarge: "The input file %q is over this GPU's upload limit. Ask your instructor to raise ComfyUI's --max-upload-size, or use a smaller file.",
	WhyInputRefused:  "ComfyUI rejected the input file %q (HTTP %s). It may be too large.",
	WhyTooOld:        "This GPU's ComfyUI is too old to run workshop jobs. Version 0.3.45 or newer is required.",
	WhyRefused:       "ComfyUI rejected this workflow (HTTP %s).",
	WhyUnexplained:   "ComfyUI stopped this workflow without giving a reason.",
	WhyUnreadable:    "ComfyUI reported an error, but the details couldn't be read.",
	WhyTooLarge:      "The GPU ran out of memory%s, and no other GPU in the workshop has more. Use a smaller image or batch size, fewer frames or a smaller model, then try again.",
	WhyNoSpace:       "The workshop has no storage space left for this job's results. Tell your instructor.",
	WhyOverQuota:     "Not enough storage for all of this job's files. Not saved: %s. Saved: %s. Delete files on the My files page or ask your instructor for more space, then run the job again.",
	WhyTooManyFiles:  "A job can save at most %s files. Not saved: %s. Saved: %s. Split the work into shorter jobs, or save a video instead of frames.",

	WhyTooLargeForRAM: "This job ran out of system memory (RAM). Use fewer frames, a lower resolution or a smaller model, then try again.",
	WhyModelDenied:    "ComfyUI doesn't have permission to read the model %q. Ask your instructor to run chmod -R a+rX on the models folder, then try again.",
	WhyGPUFailed:      "The GPU failed during this job. Try fewer frames, a lower resolution or another model, and tell your instructor. Error: %s",
	WhyFillsGPUDisk:   "The GPU machine %s ran out of disk space twice during this job. Use smaller inputs or fewer frames, or ask your instructor to free up space on that machine.",
	WhyOddSize:        "Width and height must be even numbers to save this video. Change the size, then try again.",
	WhyNaN:            "The result couldn't be encoded, most likely because the model produced invalid values (NaN). Try another seed, a lower CFG or another version of the model.",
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
		said := Reason(unescape.Replace(one)).Say()
		if Code(code) == WhyNoRerun { // After the semicolon, a reason says how the job continues.
			said, _, _ = strings.Cut(said, "; ")
		}
		named[i] = said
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

// RehearsalActor is named in the reason of a test job that was cancelled automatically.
const RehearsalActor = "the rehearsal"
