package submit

import (
	"encoding/json"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Request asks for one job.
type Request struct {
	Caller Caller
	User   cluster.User // who will own the job

	// Either Prompt or Earlier is set.
	Prompt  *comfy.PromptRequest
	Earlier string // the prompt ID of an ended job of User's, to queue again

	Origin jobs.Provenance // its batch, template and source take
	Shot   *string         // the key of its shot; nil derives that from its workflow
	Film   *string         // the ID of the film for a new shot; "" is the first, and nil the one last opened
	Source json.RawMessage // the workflow that Prompt was built from, whose model links it may have lost

	AllowRepeat  bool // the user has confirmed that they want a duplicate
	SameAsSource bool // Prompt is that of its source take, which may be too old to have a fingerprint
}

// ClientRequest returns the request for a call to POST /prompt or API v2. Only the canvas follows the film last
// opened. A browser may sign in with a password as programs do, but it also sends an Origin header.
func ClientRequest(c *web.Call, prompt *comfy.PromptRequest) Request {
	r, film := Request{Caller: Client, User: c.User, Prompt: prompt}, string(c.QueryArgs().Peek("film"))
	isProgram := c.ID.ByToken() || c.ID.ByPassword() && len(c.Request.Header.Peek("Origin")) == 0
	if film == "" && !isProgram && prompt != nil {
		film = shots.HintOf(prompt.ExtraData).Film
	}
	if film != "" || isProgram {
		r.Film = &film
	}
	return r
}

// Caller says who asks for a job, and through which entrance.
type Caller int

// The callers. The zero value is not one.
const (
	Client     Caller = iota + 1 // the user's canvas or program: POST /prompt and API v2
	Film                         // the user's new takes and variations
	Rerun                        // the user's Run again and Retry
	Staff                        // the command line, in a user's name
	StaffRerun                   // Retry and Run again on the dashboard and the command line
	Overnight                    // the user's final render of a take
	Rehearsal                    // a template's test run, or a warm-up
	CheckOnly                    // the released Prepare methods
)

// rules holds the differences between callers.
//
// Every job is validated, needs room in its owner's storage, and gets its owner's priority. Viewers never
// get here, because the router refuses their writes. The log itself refuses jobs once the course has ended.
type rules struct {
	paid   paidRule
	whole  bool // every output must be valid, because no canvas will show the errors of the others
	unique bool // a duplicate of a take or a queued job is refused, unless the request allows it
	// deferred jobs are only prepared here, and their caller schedules them. They always run on a GPU,
	// and the user's queue limit and GPU allowance don't apply.
	deferred bool
}

func (c Caller) rules() rules {
	return [...]rules{
		Client:     {paid: ownCredentials},
		Film:       {paid: requiredKey, whole: true, unique: true},
		Rerun:      {paid: requiredKey},
		Staff:      {paid: suppliedCredentials},
		StaffRerun: {paid: ownerOnly},
		Overnight:  {paid: noPaidNodes, whole: true, deferred: true},
		Rehearsal:  {paid: noPaidNodes, whole: true, deferred: true},
		CheckOnly:  {paid: suppliedCredentials, whole: true, deferred: true},
	}[c]
}

// paidRule says whose Comfy.org credentials a job's paid nodes use.
type paidRule int

const (
	suppliedCredentials paidRule = iota // the request's, for this job only
	ownCredentials                      // the request's, which also resume the user's held jobs
	requiredKey                         // likewise, or a program's latest; without any, paid nodes are refused
	ownerOnly                           // paid nodes are refused, because their owner would be charged
	noPaidNodes                         // paid nodes are refused with ErrPaidNodes
)
