package status

// VerbTestJob is the Verb of an Order that runs one small job, which needs no model, on the machine
// called Name. Repeating the order queues no second job. It is refused if the job fails.
const VerbTestJob = "machine/test"

// TestJobFinished is the answer's Words once the machine has finished a job.
const TestJobFinished = "The test job finished."
