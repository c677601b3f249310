-- ofLock reports whether a hash contains only fields that some kind of lock uses. hash is the reply
-- of HGETALL for KEYS[1]. A hash with only the field "mode" is not a lock.
local function ofLock(hash)
    -- In Redisson and Redlatch, an owner is "<client UUID>:<thread id>".
    local anOwner = '%x%x%x%x%x%x%x%x%-%x%x%x%x%-%x%x%x%x%-%x%x%x%x%-%x+:%-?%d+'
    local onlyOwner = '^' .. anOwner .. '$'
    for i = 1, #hash, 2 do
        local field, value = hash[i], hash[i + 1]
        local known
        if field == 'mode' then
            known = #hash > 2 and (value == 'read' or value == 'write')
        elseif value == '1' and field:find(onlyOwner) then -- fast path: an owner with one hold, at a third of the cost
            known = true
        elseif tonumber(value) then
            -- A field with a numeric value is an owner, with or without the suffix :write, or else
            -- a grouped lock's "<item>:<owner>:expire_time" or "<item>:<owner>:lock_count".
            local rest = field:match('^' .. anOwner .. '(.*)$')
            local beside = not rest and field:match('^[^:]+:' .. anOwner .. '.*:([%a_]+)$')
            -- A Redisson transaction appends its id of 32 hex digits to the field. Remove that id.
            if rest and #rest > 32 then
                rest = rest:match('^(.*):' .. ('%x'):rep(32) .. '$')
            end
            known = rest == '' or rest == ':write' or beside == 'expire_time' or beside == 'lock_count'
        elseif value:find('^' .. anOwner) then
            -- A grouped lock locks several items in one hash. Each item has a field whose value is
            -- the owner. The field's name is usually a digest of the item, 22 characters in base64.
            -- Accept any other name only if the item also has its lock_count field.
            known = #field == 22 or redis.call('hexists', KEYS[1], field .. ':' .. value .. ':lock_count') == 1
        end
        if not known then
            return false
        end
    end
    return true
end
