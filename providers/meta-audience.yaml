# Meta custom audiences: https://developers.facebook.com/docs/marketing-api/reference/custom-audience/users
#
# Set `token` to a system user's access token with the permission `ads_management`. A sync's `list` is the id of a
# customer-list audience. Meta receives only the hash of each email address and phone number.
needs: [token]
optional: {version: v26.0}
member_keys: [email, phone]
both_addresses: true
add:
  post: "https://graph.facebook.com/{{ version }}/{{ list }}/users"
  auth: {bearer: token}
  batch: 10000
  form:
    payload: {schema: "{{ key_name == 'email' ? 'EMAIL_SHA256' : 'PHONE_SHA256' }}", data: "{{ sha256 }}"}
remove:
  delete: "https://graph.facebook.com/{{ version }}/{{ list }}/users"
  batch: 10000
  form:
    payload: {schema: "{{ key_name == 'email' ? 'EMAIL_SHA256' : 'PHONE_SHA256' }}", data: "{{ sha256 }}"}
answers:
  - {when: body.num_invalid_entries > 0, refused: "'the entry is invalid'"}
  - {when: status == 200, accepted: body.num_received}
  - {when: "body.error.code in [102, 190]", our_fault: body.error.message}
  - {when: "status == 429 || body.error.code in [4, 17, 613, 80003]", throttled: true, after: 60}
  - {when: "status >= 500 || body.error.code in [1, 2, 2650]", unknown: true}
  - when: body.error.error_subcode == 1870047
    postponed: >-
      'the audience is too small: Meta removes nobody if fewer than about 100 people would remain. Delete the audience
      in Ads Manager, give the sync a new `list`, and run `baton sync abandon`'
  # Hashes are always well-formed, so any other error concerns the audience and not a member.
  - {when: has(body.error.error_user_msg), postponed: body.error.error_user_msg}
  - {when: has(body.error), postponed: body.error.message}
