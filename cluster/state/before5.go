package state

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// Builds of level 4 and below keep sentences in the state: in the audit, and in the
// remembered answers to commands that were refused. Until a workshop has agreed on level
// 5 this build must write the same ones, or its nodes and the older ones halt each other.
// All of this file goes once nobody upgrades from level 4 any more.

// codes is the level from which the state holds kinds and codes with what they name.
const codes = 5

// worded is how sentences read in builds of level 4, by how they read now. Who changes
// one that a test says is kept enters it here.
var worded = map[string]string{
	"%s is blocked: unblock them first": "%s is shut out: let them in first",

	"the limit of %d node packs has been reached":                               "%d packs of custom nodes are known already",
	"the limit of %d quotas has been reached":                                   "%d quotas are set already",
	"at most %d users and GPUs can be paused at a time: resume one first":       "%d things are paused already: resume some",
	"cannot pause %q: use all, user/NAME or worker/ID":                          "%q cannot be paused: all, user/NAME or worker/ID can",
	"a storage quota must be a number of bytes, or 0 for no limit":              "a bound of disk space is a number of bytes, 0 = none",
	"a class mode is required":                                                  "a class mode has a name",
	"a node pack must have a name and files":                                    "a pack has a name and files",
	"a queue mode is required":                                                  "a queue mode has a name",
	"a limit must be a number of jobs or minutes, or 0 for no limit":            "a quota is a number of jobs or minutes, 0 = none",
	"a GPU must have an ID and capabilities":                                    "a worker has an id and capabilities",
	"allowed scripts from node pack %s (checksum %s)":                           "allowed the scripts of %s as %s",
	"an activity log entry must be 1 to %d bytes long":                          "an audit line has 1 to %d bytes",
	"marked %d jobs to run now":                                                 "asked for %d jobs now",
	"marked job %s to run now":                                                  "asked for job %s now",
	"prioritised %s's jobs":                                                     "boosted %s",
	"recovered jobs (%d in total)":                                              "brought back %d jobs",
	"paused new jobs on machine %s":                                             "drained node %s",
	"revoked %[1]s's %[2]s":                                                     "ended a %[2]s of %[1]s",
	"revoked a sign-in link for %s":                                             "ended a sign-in link of %s",
	"stopped prioritising %s's jobs":                                            "ended the boost of %s",
	"resumed jobs on machine %s":                                                "ended the drain of node %s",
	"blocked scripts from node pack %s":                                         "forbade the scripts of %s",
	"removed machine %s":                                                        "forgot node %s",
	"created a sign-in link for %s":                                             "gave %s a sign-in link",
	"created an API token for %s":                                               "gave %s a token",
	"no handler for command kind %d":                                            "no table takes command kind %d",
	"set the class mode to %[1]s (jobs per participant: %[3]d) until %[2]s UTC": "set the class to %[1]s of %[3]d jobs until %[2]s UTC",
	"set the class mode to %s (jobs per participant: %d)":                       "set the class to %s of %d jobs",
	"set the class mode to %s until %s UTC":                                     "set the class to %s until %s UTC",
	"set the class mode to %s":                                                  "set the class to %s",
	"set the storage quota for %s to %d MB":                                     "set the disk space of %s to %d MB",
	"set the storage quota for everyone to %d MB":                               "set the disk space of everybody to %d MB",
	"set the password for %s":                                                   "set the password of %s",
	"set the queue order to %s":                                                 "set the queue's mode to %s",
	"set limits for %s: %d queued, %d running, %d GPU minutes a day":            "set the quota of %s: %d queued, %d at work, %d GPU minutes a day",
	"set limits for everyone: %d queued, %d running, %d GPU minutes a day":      "set the quota of everybody: %d queued, %d at work, %d GPU minutes a day",
	"the command could not be validated":                                        "the command could not be checked",
	"there is no machine %q: see comfyume-agent node ls":                        "there is no node %q: see node ls",
	"there is no GPU %q":                                                        "there is no worker %q",
	"specify whose jobs to prioritise":                                          "whose jobs shall go first?",

	// Refusals of the jobs, files and people tables.
	"invalid username":                       "not a user's name",
	"select 1 to %d files to delete":         "name 1 to %d files to remove",
	"invalid file path":                      "not a usable path",
	"a file path is required":                "a path is missing",
	"invalid file name":                      "not a usable file name",
	"invalid file location":                  "not a place for a file",
	"invalid blob reference":                 "not a blob reference",
	"too many files are named %.60q":         "too many files are called %.60q",
	"invalid output file":                    "not an output",
	"invalid file record":                    "not a file",
	"invalid file owner":                     "not a user name",
	"an inline document cannot exceed %d kB": "a document row holds at most %d kB",
	"Not enough storage. You're using %s of your %s quota%s. Your usage: results %s, uploads %s, documents %s. Nothing was changed. Delete files you no longer need at /%s/workshop/files, or ask your instructor for more space.": "You use %s of the %s that you may have%s: results %s, uploads %s, documents %s. Nothing was changed. Remove what you do not need any more at /%s/workshop/files, or ask the instructor.",
	"job %s has an invalid state %q":                                      "job %s cannot be %q",
	"finished job %s has no history reference":                            "the ended job %s names no history",
	"the preview for job %s exceeds %d bytes":                             "the preview item of job %s is over %d bytes",
	"epoch %d of job %s is not assigned to worker %s (current epoch: %d)": "epoch %d of job %s is not worker %s's; it is at %d",
	"epoch %d of job %s is out of date (current epoch: %d)":               "epoch %d of job %s has passed; it is at %d",

	"cannot preempt job %s (state: %s): it is not running, was already preempted once, is urgent, or uses paid API nodes": "job %s cannot be stopped for another: it is %s, was stopped before, is urgent itself, or uses paid API nodes",
	"a job needs a username and a prompt ID of 1 to %d letters, digits, '-', '_' or '.'":                                  "a job needs a user and a prompt id of 1 to %d letters, digits, '-', '_' or '.'",
	"user %q already exists":                                             "user %q exists already",
	"invalid sign-in link or API token":                                  "not a link or token that could be given",
	"%s already has %d API tokens: revoke any that are no longer in use": "%s has %d tokens: end those that are not used any more",
	"This sign-in link has expired, been replaced or already been used. Ask your instructor for a new one.": "This sign-in link was used already, or a newer one was made, or its time is over. Ask the instructor for another.",
	"%s has no such API token": "%s has no such token",
	"invalid session":          "not a session",
	"a username must be 1 to 64 letters, digits, '-', '_' or '.'": "a user name has 1 to 64 letters, digits, '-', '_' or '.'",
	"invalid password hash": "not a password hash",
}

// uncodedRefusal is the message for a command that a table rejects with an error that has no
// code. Below level 5 it is stored in the state, so it must not follow cluster.MessageOf.
const uncodedRefusal = "Something went wrong inside the workshop's server. Tell the instructor the time and what you did."

func wordsBefore5(now []string) []string {
	then := slices.Clone(now)
	for i, words := range then {
		then[i] = cmp.Or(worded[words], words)
	}
	return then
}

// keep is what is remembered of an answer.
func (m *Machine) keep(a answer) []byte {
	if a.Err != nil {
		kept := cluster.Error{Code: a.Err.Code}
		if m.level < codes {
			kept.Message = a.Err.Worded(worded)
		}
		a.Err = &kept
	}
	return mustMarshal(a)
}
