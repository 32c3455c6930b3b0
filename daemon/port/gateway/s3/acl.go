package s3

// Tarn has no ACLs. As in a bucket of S3 whose ACLs are disabled, the owner has the only grant.

const (
	aclHeader   = "X-Amz-Acl"
	publicRead  = "public-read"
	fullControl = "FULL_CONTROL"
)

// checkExists fails unless the user can see the bucket or the version that the URL names.
func (q *Request) checkExists() error {
	if q.key == "" {
		_, err := q.describeBucket()
		return err
	}
	_, err := q.head()
	return err
}

// getACL answers GetBucketAcl and GetObjectAcl.
func (q *Request) getACL() error {
	if err := q.checkExists(); err != nil {
		return err
	}
	d := newDocument("AccessControlPolicy")
	d.owner("Owner", account, account)
	d.open("AccessControlList")
	d.open("Grant")
	d.open(`Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser"`)
	d.text("ID", account)
	d.text("DisplayName", account)
	d.close("Grantee")
	d.text("Permission", fullControl)
	d.close("Grant")
	d.close("AccessControlList")
	return d.send(q.w)
}

// putACL answers PutBucketAcl and PutObjectAcl, if they change nothing. checkHeaders has checked a canned ACL.
func (q *Request) putACL() error {
	describe := q.describeBucket
	if q.key == "" {
		describe = q.describeOwnBucket
	}
	b, err := describe()
	if err != nil {
		return err
	}
	if err := q.checkExists(); err != nil {
		return err
	}
	if err := q.checkGrants(); err != nil {
		return err
	}

	isPublic := b.Public.Covers(q.key) || (q.key == "" && len(b.Public) > 0)
	if isPublic && q.header.Get(aclHeader) != publicRead {
		return q.errStaysPublic()
	}
	return nil
}

// checkGrants rejects a body with another ACL than that of getACL.
func (q *Request) checkGrants() error {
	type grant struct {
		Grantee    string `xml:"Grantee>ID"`
		Permission string
	}
	var req struct {
		Owner  string          `xml:"Owner>ID"`
		Grants repeated[grant] `xml:"AccessControlList>Grant"`
	}
	err := q.readXML(&req)
	if err == errEmptyBody && q.header.Get(aclHeader) != "" {
		return nil
	}
	if err != nil {
		return err
	}

	isUnchanged := req.Owner == account && len(req.Grants) == 1 && req.Grants[0] == grant{account, fullControl}
	if !isUnchanged {
		return unsupported(q.op.name+" with other grants than that of the owner", "acl")
	}
	return nil
}

// checkIsPublic rejects the ACL public-read, unless the key is public anyway. On a bucket, it would allow listings.
func (q *Request) checkIsPublic() error {
	refusal := unsupported("x-amz-acl: "+publicRead, aclHeader)
	if q.key == "" || q.query.Has("versionId") {
		return refusal
	}
	b, err := q.describeBucket()
	if err != nil {
		return inBucket(q.bucket, err)
	}
	if !b.Public.Covers(q.key) {
		return refusal
	}
	return nil
}

// errStaysPublic refuses a request whose success would suggest that public access has ended.
func (q *Request) errStaysPublic() error {
	return Errorf(AccessDenied, "%s cannot end public access; an administrator can run: tarn bucket unpublish %s",
		q.op.name, q.bucket)
}

// getPolicyStatus answers GetBucketPolicyStatus.
func (q *Request) getPolicyStatus() error {
	b, err := q.describeBucket()
	if err != nil {
		return err
	}
	d := newDocument("PolicyStatus")
	d.flag("IsPublic", len(b.Public) > 0)
	return d.send(q.w)
}
