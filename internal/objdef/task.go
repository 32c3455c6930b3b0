package objdef

// Task is the definition of a scheduled statement. It has either Schedule or After. Its JSON is part of the disk
// format.
type Task struct {
	Name          string   `json:"name"`
	Statement     string   `json:"statement"`
	Schedule      string   `json:"schedule,omitempty"`  // a cron expression with five fields
	After         []string `json:"after,omitempty"`     // tasks that must all succeed before each run
	TimeZone      string   `json:"time_zone,omitempty"` // of the schedule and the statement; "": UTC
	ExactDecimals bool     `json:"exact_decimals,omitempty"`
}

// CreateTask requests a new task.
type CreateTask struct {
	Task
	Owner       string `json:"owner,omitempty"` // a role; "": the caller
	Replace     bool   `json:"replace,omitempty"`
	IfNotExists bool   `json:"if_not_exists,omitempty"`
}

// The values of AlterTask.Do.
const (
	SuspendTask = "suspend"
	ResumeTask  = "resume"
	ExecuteTask = "execute" // start a run as soon as possible
	DropTask    = "drop"
)

// AlterTask changes the state of a task.
type AlterTask struct {
	Name     string `json:"name"`
	Do       string `json:"do"`
	IfExists bool   `json:"if_exists,omitempty"`
}
