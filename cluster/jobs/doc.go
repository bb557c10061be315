// Package jobs is the table of work: every prompt that was accepted, where it
// stands, and which worker may report on it. It promises that only the
// transitions below happen and that a report under a lease that never was, or is
// long past, changes nothing. It refuses to know the clock, the disk or the
// scheduling policy.
//
//	          submit, adopt
//	            |
//	held <-> pending --assign--> assigned --started--> running --gpu done--> storing
//	            ^                   |                     |                     |
//	            +----- requeue -----+----- requeue -------+----- requeue -------+
//	            |                   |                     |                     |
//	            |                   +--- cancel --> cancelling --finish--> cancelled
//	            +--- cancel --> cancelled                 |
//	                                               finish v
//	   held, pending, assigned --late finish--> done | failed | cancelled
//
// A job's epoch rises with each assignment and is the fence. Attempts that were
// given up are remembered: a result of one is late, and still the job's while no
// newer attempt has started. After that it is an orphan: kept for a day, shown to
// nobody. Strikes rise only when the job may be the cause of a lost attempt; each
// delays the next one and the third fails the job.
//
//	job.go       a row and its states                 commands.go  what may change it
//	plan.go      commands, checked and done           finish.go    results, in time or late
//	front.go     jobs moved to the front              now.go       urgent jobs, and those stopped for them
//	place.go     jobs put right after others
//	adopt.go     rows brought in from another table   lease.go     a worker's right to report
//	orphans.go   results that came too late           table.go     the rows
//	keys.go      orders in which jobs stand (line/)   lane.go      jobs that need the same of a worker
//	usage.go     GPU time that a person had           served.go    jobs that ended in the last hour
//	past.go      run times, and models loaded         turn.go      when a job is expected to begin
//	say.go       why something happened, in words     before5.go   rows as level 4 writes them
//	clear.go     jobs of somebody who leaves          vram.go      a GPU that several workers share
//	snapshot.go  the table as a value                 digest.go    the table as a number
package jobs
