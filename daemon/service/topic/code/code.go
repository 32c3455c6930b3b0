// Package code has the error codes of the Kafka protocol (https://kafka.apache.org/protocol#protocol_error_codes).
package code

import (
	"errors"
	"fmt"

	"github.com/tarnlake/tarn/api/fault"
)

// Code is a Kafka error code. The constants are untyped, because messages have them as int16.
type Code = int16

// The codes that Tarn sends.
const (
	UnknownServerError                 = -1
	None                               = 0
	OffsetOutOfRange                   = 1
	CorruptMessage                     = 2
	UnknownTopicOrPartition            = 3
	LeaderNotAvailable                 = 5
	NotLeaderOrFollower                = 6
	RequestTimedOut                    = 7
	MessageTooLarge                    = 10
	OffsetMetadataTooLarge             = 12
	CoordinatorNotAvailable            = 15
	NotCoordinator                     = 16
	InvalidTopic                       = 17
	InvalidRequiredAcks                = 21
	IllegalGeneration                  = 22
	InconsistentGroupProtocol          = 23
	InvalidGroupID                     = 24
	UnknownMemberID                    = 25
	InvalidSessionTimeout              = 26
	RebalanceInProgress                = 27
	InvalidCommitOffsetSize            = 28
	TopicAuthorizationFailed           = 29
	GroupAuthorizationFailed           = 30
	InvalidTimestamp                   = 32
	UnsupportedSASLMechanism           = 33
	IllegalSASLState                   = 34
	UnsupportedVersion                 = 35
	TopicAlreadyExists                 = 36
	InvalidPartitions                  = 37
	InvalidReplicationFactor           = 38
	InvalidReplicaAssignment           = 39
	InvalidConfig                      = 40
	InvalidRequest                     = 42
	PolicyViolation                    = 44
	OutOfOrderSequence                 = 45
	InvalidProducerEpoch               = 47
	TransactionalIDAuthorizationFailed = 53
	StorageError                       = 56
	SASLAuthenticationFailed           = 58
	NonEmptyGroup                      = 68
	GroupIDNotFound                    = 69
	FetchSessionIDNotFound             = 70
	UnsupportedCompressionType         = 76
	MemberIDRequired                   = 79
	GroupMaxSizeReached                = 81
	FencedInstanceID                   = 82
	InvalidRecord                      = 87
	UnknownTopicID                     = 100
)

// Error is an error with its Kafka code.
type Error struct {
	Code    Code
	Message string
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// Errorf returns an *Error.
func Errorf(c Code, format string, args ...any) error { return &Error{c, fmt.Sprintf(format, args...)} }

// Of returns the code for an error, which may be nil or from package fault. A temporary failure gets a code after which
// clients retry.
func Of(err error) Code {
	if err == nil {
		return None
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	if c, ok := byFault[fault.FromError(err).Code]; ok {
		return c
	}
	return UnknownServerError
}

var byFault = map[fault.Code]Code{
	fault.TableNotFound:    UnknownTopicOrPartition,
	fault.TableExists:      TopicAlreadyExists,
	fault.PermissionDenied: TopicAuthorizationFailed,
	fault.InvalidArgument:  InvalidRequest,
	fault.Unsupported:      InvalidRequest,
	fault.Held:             PolicyViolation,
	fault.QuotaExceeded:    PolicyViolation,
	fault.ReadOnly:         PolicyViolation,
	fault.Unavailable:      NotLeaderOrFollower,
	fault.Conflict:         NotLeaderOrFollower,
	fault.VersionNotFound:  NotLeaderOrFollower,
	fault.Canceled:         NotLeaderOrFollower,
	fault.OutcomeUnknown:   RequestTimedOut,
	fault.DeadlineExceeded: RequestTimedOut,
	fault.DiskFull:         StorageError,
	fault.Corrupt:          StorageError,
	fault.Archived:         StorageError,
	fault.LimitExceeded:    StorageError,
}
